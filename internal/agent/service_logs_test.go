package agent_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// TestPackagesGoInWithoutTheCulprit is the control: by default, the same reports have the log line.
func TestServiceLogsStayOnTheHost(t *testing.T) {
	t.Parallel()
	for version, code := range map[string]reason.Code{failsToStart: reason.PackageUnhealthy, failsPostinst: reason.PackageInstallFailed} {
		t.Run(version, func(t *testing.T) {
			p := newPackageHost(t)
			must(t, os.WriteFile(filepath.Join(p.folder.Config, "agent.yaml"), []byte("service-logs: false\n"), 0o600))
			p.start()
			p.order(1, false, packages.ThenRestart, pkg("web", version), pkg("a", "2"))
			report := p.done(1)
			result := p.result(report, true, map[string]reason.Code{"web": code})
			sent, err := json.Marshal(report)
			must(t, err)
			if strings.Contains(string(sent), "cannot bind port 80") || !strings.Contains(result.UnitLog+result.Output, "withheld") {
				t.Errorf("the report is %s", sent)
			}
		})
	}
}
