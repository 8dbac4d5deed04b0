package full

import (
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/agent/alone"
)

// TestSmokeRefusedReturnHook has a return hook that belongs to another user, as after "rsync -a".
func TestSmokeRefusedReturnHook(t *testing.T) {
	const hook = "/etc/afloat/return.d/10-lb"
	f := containers(t, 1, "--bare")
	h := f.Hosts()[0]
	f.put(h, "tool.deb", f.tool(oldApp))
	f.script(h, `dpkg -i /lab/afloat-agent.deb /root/tool.deb
mkdir -p /etc/afloat/drain.d /etc/afloat/return.d
printf '#!/bin/sh\ntouch /run/drained\necho drain >>/run/hooks\n' >/etc/afloat/drain.d/10-lb
printf '#!/bin/sh\nrm /run/drained\necho return >>/run/hooks\n' >`+hook+`
chmod 755 /etc/afloat/*.d/10-lb
chown 1000 `+hook+"\n"+f.newArchive(f.tool(newApp)).subscribe())

	for command, wantCode := range map[string]int{
		"timeout 45 afloat-agent update --wait 5s --settle-for 1s": 1,
		"afloat-agent update --dry-run":                            0,
		"afloat-agent preflight --hooks":                           1,
		"dpkg -i /lab/afloat-agent.deb":                            0,
	} {
		out, err := h.Exec(t.Context(), "sh", "-c", "exec 2>&1; "+command)
		f.must(err)
		namesHook := strings.Contains(out.Stdout, "cannot") && strings.Contains(out.Stdout, hook)
		if out.Code != wantCode || !namesHook {
			t.Errorf("%s exited with %d, want %d and the hook's name:\n%s", command, out.Code, wantCode, out.Stdout)
		}
		t.Logf("%s\n%s", command, out.Stdout)
	}
	f.script(h, "[ ! -e /run/hooks ]")
	f.prints(h, "afloat-agent preflight --hooks --config /missing 2>/dev/null || echo refused", "refused")
	f.hasPackage(h, "tool", oldApp)

	f.script(h, "chown root "+hook+"; afloat-agent preflight --hooks; afloat-agent update --dry-run")
	f.runsAlone(h, alone.Done, "update", "--settle-for=1s")
	f.prints(h, "cat /run/hooks", "drain\nreturn")
	f.hasPackage(h, "tool", newApp)
}
