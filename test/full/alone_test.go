package full

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/agent/alone"
	"github.com/afloat-project/afloat/internal/lab"
)

// leave makes the lab's only host one on which the agent's package has just been installed.
func (f *fleet) leave(settings string) *lab.Host {
	f.Helper()
	h := f.Hosts()[0]
	f.script(h, "systemctl disable --now afloat-agent\nrm -rf /var/lib/afloat\nprintf '\\n"+settings+"\\n' >>/etc/afloat/agent.yaml")
	return h
}

// runsAlone runs a command of the agent, and compares the outcome of its run.
func (f *fleet) runsAlone(h *lab.Host, want alone.Outcome, args ...string) (run alone.Run) {
	f.Helper()
	out, err := h.Exec(f.Context(), slices.Concat([]string{"afloat-agent"}, args, []string{"-o=json"})...)
	f.must(err)
	if err := json.Unmarshal([]byte(out.Stdout), &run); err != nil || run.Outcome != want || out.Code != want.ExitCode() {
		f.Fatalf("afloat-agent %v exited with %d, want the outcome %s\n%s%s", args, out.Code, want, out.Stderr, out.Stdout)
	}
	f.Logf("afloat-agent %v\n%s%s%s", args, out.Stderr, run.Details(), run.Summary())
	return run
}

func (f *fleet) printsAll(h *lab.Host, script string, parts ...string) {
	f.Helper()
	out := f.script(h, script)
	f.Logf("%s\n%s", script, out)
	for _, part := range parts {
		if !strings.Contains(out, part) {
			f.Errorf("%s does not print %q", script, part)
		}
	}
}

func (f *fleet) notes(version string) string {
	return f.deb("notes", version, "", map[string]string{"usr/share/notes/version": version})
}

// TestAloneThenJoined takes a host from its first update to a server.
func TestAloneThenJoined(t *testing.T) {
	f := containers(t, 1, packagesFlags...)
	server := f.script(f.Hosts()[0], `afloat-agent status | awk '$1 == "server" {print $2}'`)
	h := f.leave(`settle-for: 1s\nverify-within: 10s`)
	a := f.newArchive(f.shop("2", shopCrashes), f.notes("2"))
	a.install(f.shop("1", shopWorks), f.notes("1"))
	f.addSiteCheck()
	f.script(h, `cd /etc/afloat; for d in drain return; do mkdir -p $d.d; printf '#!/bin/sh\necho %s >>/run/hooks\n' $d >$d.d/log; chmod 755 $d.d/log; done`)

	f.printsAll(h, "afloat-agent update --dry-run; test ! -e /var/lib/afloat", "notes 1 -> 2", "shop 1 -> 2")
	f.runsAlone(h, alone.Incomplete, "update")
	f.runsShop("1", h)
	f.printsAll(h, "cat /run/hooks", "drain\nreturn")
	f.runsAlone(h, alone.Unchanged, "update")
	f.printsAll(h, "afloat-agent status", "1 security and 0 other pending", "shop=2 since")
	a.publish(f.shop("3", shopWorks), f.notes("2"))
	f.runsAlone(h, alone.Done, "update", "--watch=2s")
	f.runsShop("3", h)
	f.runsAlone(h, alone.Done, "undo", "notes")

	f.script(h, "afloat-agent join --name lone --server "+server+" --token "+f.joinToken("act"))
	f.await("the server knows the block", func() bool {
		return strings.Contains(f.afloat("host", "list", "-o=json"), "afloat-agent unblock notes")
	})
	f.printsAll(h, "! afloat-agent update 2>&1", "has joined a server")
	f.runsAlone(h, alone.Done, "undo", "shop")
	f.runsShop("1", h)
	f.hasHistory(f.ServerSocket(), "lone", "applied shop 1>2 shop 2>1 notes 1>2", "applied shop 1>3", "reverted notes 2>1", "reverted shop 3>1")
	f.printsAll(h, "afloat-agent unblock notes; afloat-agent history notes", "Unblocked notes=2", "notes 2 -> 1")
}

// killAtNextRecord starts an update, kills it once its journal has grown, and prints the exit code and the last record's step.
const killAtNextRecord = `journal=/var/lib/afloat/journal
last() { tail -n 1 $journal 2>/dev/null || true; }
before=$(last)
afloat-agent update >>/root/log 2>&1 &
while kill -0 $! 2>/dev/null && [ "$(last)" = "$before" ]; do sleep 0.02; done
%s
kill -9 $! 2>/dev/null || true
wait $! || echo $?
last | grep -o '"\(kind\|step\)":"[a-z-]*"' | tr '\n' ' '`

// TestAloneKilled kills each run after one step of a real search for a bad update, and one in the middle of dpkg.
func TestAloneKilled(t *testing.T) {
	f := containers(t, 1)
	h := f.leave(`settle-for: 1s\nverify-within: 10s`)
	a := f.newArchive(f.shop("2", shopErrs), f.notes("2"))
	a.install(f.shop("1", shopWorks), f.notes("1"))
	f.addSiteCheck()

	// An update that has not begun starts afresh, so the first kill waits for that.
	const untilBegun = `while kill -0 $! && ! grep -q update-begun $journal; do sleep 0.02; done`
	kills, broken := 0, 0
	for wait := untilBegun; ; wait = "" {
		out := f.script(h, fmt.Sprintf(killAtNextRecord, wait))
		if f.Log(out); !strings.HasPrefix(out, "137") || kills > 50 {
			break
		}
		if kills++; f.frontPage(h) != "1" {
			broken++
		}
	}
	f.runsShop("1", h)
	f.printsAll(h, "cat /root/log")
	f.printsAll(h, "afloat-agent history", "incomplete (updated 1 package; blocked shop=2")
	if fmt.Printf("alone: %d kills in one update; %d left the site broken until a later run\n", kills, broken); broken == 0 {
		t.Error("no kill left anything to repair")
	}

	a.publish(f.shop("3", shopWorks))
	previous := f.awaitAnyRun(h, "") // if the last kill came after the end, a run without changes has followed
	f.printsAll(h, `touch /run/hang; systemd-run afloat-agent update; timeout 300 sh -c 'until [ -e /run/hanging ]; do sleep 0.2; done'; dpkg -s shop`, "half-installed")
	f.afloat("lab", "fault", h.Name, "reset")
	f.awaitRun(h, previous.ID, alone.Done)
	f.runsShop("3", h)
}

// awaitRun is awaitAnyRun for a run that must have a certain outcome.
func (f *fleet) awaitRun(h *lab.Host, after string, want alone.Outcome) alone.Run {
	f.Helper()
	run := f.awaitAnyRun(h, after)
	if run.Outcome != want {
		f.Fatalf("the outcome is %s, want %s\n%s%s", run.Outcome, want, run.Details(), run.Summary())
	}
	return run
}

// awaitAnyRun waits for the end of the run that follows the one with an ID. The host may reboot meanwhile.
func (f *fleet) awaitAnyRun(h *lab.Host, after string) alone.Run {
	f.Helper()
	var history alone.History
	f.await("the run has ended", func() bool {
		history = alone.History{}
		out, err := h.Script(f.Context(), `cd /var/lib/afloat; test ! -e pending-run.json; exec cat runs.json`)
		return err == nil && json.Unmarshal([]byte(out), &history) == nil && history.Last.ID != after
	})
	f.printsAll(h, "journalctl --no-pager -o cat --cursor-file=/root/cursor -t afloat-agent")
	return *history.Last
}

// shelveKernel uninstalls a kernel of the image, and keeps its files and both boot menus in /root.
// Unpacking a kernel and building its initrd take many minutes under emulation.
const shelveKernel = `mkdir /root/kernel; mv /boot/*-%[1]s /root/kernel
rm /var/lib/dpkg/info/linux-image-%[1]s.*; : >/var/lib/dpkg/info/linux-image-%[1]s.list
dpkg --purge linux-image-%[1]s
cp /boot/grub/grub.cfg /root/menu-with; update-grub; cp /boot/grub/grub.cfg /root/menu-without`

const kernelSource = "Source: linux-signed-amd64\n"

// shelvedKernel builds a package that puts a shelved kernel in place and then runs a command, and its metapackage.
func (f *fleet) shelvedKernel(release, version, command string) []string {
	name := "linux-image-" + release
	return []string{
		f.deb(name, version, kernelSource, map[string]string{
			"DEBIAN/postinst": "#!/bin/sh -e\ncp /root/kernel/* /boot\ncp /root/menu-with /boot/grub/grub.cfg\n" + command + "\n",
			"DEBIAN/prerm":    "#!/bin/sh -e\nrm /boot/*-" + release + "\ncp /root/menu-without /boot/grub/grub.cfg\n",
		}),
		f.deb("linux-image-amd64", version, kernelSource+"Depends: "+name+" (= "+version+")\n", map[string]string{}),
	}
}

// TestAloneKernel updates a guest to a kernel that panics, and then to its repaired version, which is the control.
func TestAloneKernel(t *testing.T) {
	const update = "systemd-run afloat-agent update --reboot"
	f := boot(t, 1, "--agent-flag=--updates-refresh=0")
	h := f.leave("settle-for: 1s")
	old, other := f.script(h, "uname -r"), f.script(h, otherKernel)
	f.script(h, fmt.Sprintf(shelveKernel, other))
	a := f.newArchive(append(f.shelvedKernel(other, "2", "echo nothing >/boot/initrd.img-"+other), f.notes("2"))...)
	a.install(f.deb("linux-image-amd64", "1", kernelSource, map[string]string{}), f.notes("1"))

	f.script(h, update)
	run := f.awaitRun(h, "", alone.Incomplete)
	if len(run.Blocked) != 1 || run.Blocked[0].Kernel != other || !strings.Contains(run.Blocked[0].Detail, "failed to boot") {
		t.Errorf("the run has blocked %+v, want kernel %s", run.Blocked, other)
	}
	f.restsOn(h, old)
	f.prints(h, "ls /boot/vmlinuz-*; cat /usr/share/notes/version", "/boot/vmlinuz-"+old+"\n2")
	f.must(f.Proxy().WaitAllUp(f.Context()))
	run = f.runsAlone(h, alone.Unchanged, "update", "--reboot", "--refresh=false")
	failed := f.console(h)
	if !strings.Contains(failed, "Kernel panic") {
		t.Error("the broken kernel did not panic")
	}
	f.ranGRUB(failed, 3) // the old kernel, the new one, and the old one

	a.publish(f.shelvedKernel(other, "3", "")...)
	f.script(h, update)
	f.awaitRun(h, run.ID, alone.Done)
	f.restsOn(h, other)
	f.must(f.Proxy().WaitAllUp(f.Context()))
	f.ranGRUB(f.console(h), 4)
	fmt.Printf("alone: kernel %s panicked once, was blocked, and became the default in its repaired version\n", other)
}

// TestAloneStartsInstances updates a package that stops the instances of its template. Debian's helpers never start those.
func TestAloneStartsInstances(t *testing.T) {
	f := containers(t, 1, "--bare")
	h := f.Hosts()[0]
	worker := func(version, program string) string {
		return f.deb("worker", version, "", map[string]string{
			"DEBIAN/prerm":                           "#!/bin/sh\nsystemctl stop 'worker@*'\n",
			"DEBIAN/postinst":                        "#!/bin/sh\nsystemctl daemon-reload\n",
			"usr/lib/systemd/system/worker@.service": "[Service]\nExecStart=" + program + "\n[Install]\nWantedBy=multi-user.target\n",
		})
	}
	const works, state = "/bin/sleep infinity", "systemctl is-active worker@a worker@b worker@idle | xargs"
	f.newArchive(worker("2", works)).install(worker("1", works))
	f.script(h, "dpkg -i /lab/afloat-agent.deb; echo 'settle-for: 1s' >>/etc/afloat/agent.yaml; systemctl enable worker@idle; systemctl enable --now worker@a worker@b")
	f.runsAlone(h, alone.Done, "update")
	f.hasPackage(h, "worker", "2")
	f.prints(h, state, "active active inactive")

	f.script(h, f.newArchive(worker("2", works), worker("3", "/bin/false")).subscribe())
	f.runsAlone(h, alone.Incomplete, "update")
	f.hasPackage(h, "worker", "2")
	f.prints(h, state, "active active inactive")
}
