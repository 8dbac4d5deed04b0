package full

import (
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/agent/alone"
)

// TestStackKernelFaults reads a real kernel's log, on a guest without core dumps. A user's programs
// fault under the name of a service's workers, and then the workers themselves do.
func TestStackKernelFaults(t *testing.T) {
	const fault = `unpack "p", pack "Q", 8`
	workers := func(work string) app {
		return app{postinst: appRestarts, program: `exec perl -e 'while (1) { if (fork) { wait } else { sleep 2; ` + work + `; exit } }'`}
	}
	f := boot(t, 1, "--bare")
	h, a := f.Hosts()[0], f.newArchive(f.app("2", workers("")))
	a.install(f.app("1", workers("")))
	f.must(h.Put(t.Context(), "/usr/local/bin/impostor", 0o755, []byte(`#!/bin/sh
while sleep 1; do if grep -qx '# 2' /usr/bin/app; then perl -e '`+fault+`'; fi; done
`)))
	f.script(h, `dpkg -i /lab/afloat-agent.deb
echo /dev/null >/proc/sys/kernel/core_pattern
systemd-run --unit impostor --uid nobody /usr/local/bin/impostor`)
	f.runsAlone(h, alone.Done, "update", "--watch=40s")
	f.script(h, `systemctl stop impostor
[ "$(journalctl -k | grep -c 'perl.*segfault')" -ge 5 ]
journalctl --rotate; rm -f /var/log/journal/*/*@* /run/log/journal/*/*@*`) // the agent ignores a service that seems to have just crashed

	a.publish(f.app("3", workers(fault)))
	out, err := h.Exec(t.Context(), "afloat-agent", "update", "--watch=2m")
	f.must(err)
	if !strings.Contains(out.Stdout, "processes of unit app.service crashed") {
		t.Errorf("the workers' faults went unnoticed:\n%s%s", out.Stderr, out.Stdout)
	}
	f.hasPackage(h, "app", "2")
}
