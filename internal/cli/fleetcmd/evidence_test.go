package fleetcmd

import (
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
)

func TestEvidenceQuotesLogsWithoutControlCharacters(t *testing.T) {
	out := strings.Join(failedUpdates([]api.UpdateFailure{{Name: "web1", Updates: []string{"shop=3"}, Code: "package-unhealthy",
		UnitLog: "starting\n\x1b[2Jpanic: no config\n", Output: "Setting up shop (3)"}}), "\n")
	for _, want := range []string{"web1", "shop=3", "package-unhealthy", "\n  starting\n", "panic: no config", "\n  Setting up shop (3)"} {
		if !strings.Contains(out, want) {
			t.Errorf("no %q in:\n%s", want, out)
		}
	}
	if strings.Contains(out, "\x1b") {
		t.Errorf("a host can control the terminal: %q", out)
	}
}
