package agent_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/agent/agenttest"
)

func TestRevertWorksWithBrokenSettings(t *testing.T) {
	t.Parallel()
	for _, settings := range []string{"proven-after: [", "proven-aftr: 1m", "proven-after: 0s"} {
		h := unjoined(t)
		patch := h.file(agenttest.Module{Name: "one"})
		if out, err := h.run("apply", "--bundle", patch); err != nil {
			t.Fatalf("apply: %v\n%s", err, out)
		}
		must(t, os.WriteFile(filepath.Join(h.folder.Config, "agent.yaml"), []byte(settings), 0o644))
		for _, command := range []string{"status", "revert"} {
			if out, err := h.run(command); err != nil || !strings.Contains(out, "warning: continuing with default settings") {
				t.Errorf("%s with %q: %v\n%s", command, settings, err, out)
			}
		}
		if patches, err := h.kernel.Patches(); err != nil || len(patches) != 0 {
			t.Errorf("with %q the patches are %v, %v", settings, patches, err)
		}
		if out, err := h.run("apply", "--bundle", patch); err == nil {
			t.Errorf("apply ignores %q:\n%s", settings, out)
		}
	}
}
