package configtest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/host/boot"
)

func TestExamineTellsAPassFromNoResult(t *testing.T) {
	if os.Geteuid() != 0 || testing.Short() {
		t.Skip("needs root")
	}
	program := filepath.Join(t.TempDir(), "nginx")
	running := describe(program)
	down := strings.Replace(running, "=active", "=failed", 1)
	const complains = "echo unknown directive; exit 1"
	for name, c := range map[string]struct {
		unit, script  string
		passed, fails bool
	}{
		"it passes":                     {running, "exit 0", true, false},
		"it fails":                      {running, complains, false, true},
		"the service is down":           {down, complains, false, true},
		"its runtime directory is gone": {down + "\nRuntimeDirectory=nginx", complains, false, false},
		"it lacks a runtime file":       {down, "echo cannot open /run/nginx/pid; exit 1", false, false},
		"a name does not resolve":       {running, "echo 'host not found in upstream \"db\"'; exit 1", false, false},
		"HAProxy cannot resolve it":     {running, "echo \"could not resolve address 'db'\"; exit 1", false, false},
		"an address is missing":         {running, "echo 'bind() to 192.0.2.1:80 failed (99: Cannot assign requested address)'; exit 1", false, false},
		"the disk is full":              {running, "echo 'No space left on device'; exit 1", false, false},
		"a directory is closed":         {running, "echo 'cannot load key: Permission denied'; exit 1", false, false},
		"it lacks a log directory":      {running, "echo cannot open /var/log/shop/access.log; exit 1", false, false},
		"it is killed":                  {running, "kill -9 $$", false, false},
		"there is no test":              {describe("/bin/true"), "exit 0", false, false},
	} {
		write(t, program, "#!/bin/sh\n"+c.script, 0o755)
		got := (&Tester{Ask: answer(c.unit), Run: boot.Here}).Examine(t.Context(), "a.service")
		if got.Passed != c.passed || (got.Failure != "") != c.fails {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}
