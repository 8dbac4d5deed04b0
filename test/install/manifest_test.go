package install

import (
	"os"
	"testing"
)

// Another user may own the prefix, and with it the list of installed files.
func TestUninstallStaysInItsPrefix(t *testing.T) {
	traps := map[string]string{
		"a path that leaves it": `echo ../outside/marker >$list`,
		"a linked list":         `ln -s $1/outside/marker $list`,
		"a FIFO":                `mkfifo $list`,
	}
	if os.Geteuid() == 0 {
		traps["another user's link"] = `echo bin/marker >$list; ln -s ../outside $1/p/bin; chown -h 12001 $1/p/bin`
	}
	for name, trap := range traps {
		t.Run(name, func(t *testing.T) {
			contains(t, host(t, `list=$1/p/share/afloat/installed-files; mkdir -p ${list%/*} $1/outside; echo intact >$1/outside/marker; `+trap+`
				PREFIX=$1/p timeout 10 scripts/install --uninstall || echo "exit $?."; cat $1/outside/marker`, t.TempDir()), "exit 1.", "intact")
		})
	}
}
