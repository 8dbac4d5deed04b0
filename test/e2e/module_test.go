package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/builder/kit/kittest"
	"github.com/afloat-project/afloat/internal/lab/guestwire"
	"github.com/afloat-project/afloat/test/dmlab"
)

// TestModuleExchange puts another build of a module below a disk that is written to and
// read all the time, and back: by order, by hand with builds that do not start, and with an
// agent that is killed in the middle.
func TestModuleExchange(t *testing.T) {
	skipUnlessLong(t)
	w := newWorld(t)
	module, err := dmlab.Build(t.Context(), kittest.Open(t, amd64), w.file("dm-lab"))
	if err != nil {
		t.Fatal(err)
	}
	w.up(1, "--module", "dm_mod", "--module", "brd")
	w.putProgram("h1", "dmsetup")
	for name, ko := range map[string][]byte{
		"lab-1": module.Variant(1, dmlab.Nowhere), "lab-2": module.Variant(2, dmlab.Nowhere),
		"lab-loading": module.Variant(3, dmlab.Loading), "lab-table": module.Variant(3, dmlab.Table), "lab-resuming": module.Variant(3, dmlab.Resuming),
	} {
		if err := w.host("h1").Put(t.Context(), "/etc/afloat/modules.d/"+name+".ko", 0o644, ko); err != nil {
			t.Fatal(err)
		}
	}
	w.guest("h1", "sh", "-ec", "insmod /etc/afloat/modules.d/lab-1.ko; dmsetup create --noudevsync disk --table '0 32768 lab /dev/ram0'")

	w.until("the host says that it exchanges modules", 2*time.Minute, func() bool {
		r, _ := w.report("h1")
		return slices.Contains(r.Abilities, api.ActionModule)
	})
	quiet := w.verified(func() { w.guest("h1", "sleep", "3") })
	busy := w.verified(func() {
		id := w.exchange("lab-2", "lab-1")
		w.until("the next build", time.Minute, func() bool { return w.serves(2) && w.rollout(id).State == "complete" })
		w.afloat("rollout", "revert", id, "--reason", "to see it go back")
		w.until("the build from before", time.Minute, func() bool { return w.serves(1) && w.rollout(id).State == "reverted" })
	})
	t.Logf("longest I/O: %d ms while the module was exchanged twice, %d ms without", busy.LongestMS, quiet.LongestMS)

	w.verified(func() {
		for _, build := range []string{"lab-loading", "lab-table", "lab-resuming"} {
			r, err := w.host("h1").Exec(t.Context(), "afloat-agent", "exchange", build)
			if err != nil || r.Code == 0 || !strings.Contains(r.Stderr, "the previous build was restored") || !w.serves(1) {
				t.Errorf("%s: %v %+v", build, err, r)
			}
		}
	})
	w.verified(w.killedExchanges)
	w.clean("h1")
}

// killedExchanges kills whoever exchanges the module, each time a little later on the way.
// The next one, or the agent, ends what was begun.
func (w *world) killedExchanges() {
	for n := 2; n <= 20; n += 3 {
		finish := "afloat-agent exchange --finish"
		if n == 11 { // the I/O waits, and the old build is gone
			finish = "while [ -e /run/afloat/exchange.json ]; do sleep 0.1; done"
		}
		out := w.guest("h1", "sh", "-c", fmt.Sprintf(`next=lab-2; dmsetup status disk | grep -q 'version 2' && next=lab-1
lab-guest cut-off %d afloat-agent exchange $next && echo killed; %s; dmsetup info -c --noheadings -o name,suspended`, n, finish))
		if out != "killed\ndisk:Active\n" {
			w.Errorf("killed before step %d: %s", n, out)
		}
	}
}

// serves says whether the disk uses a version of the module, and nothing is left of an exchange.
func (w *world) serves(version int) bool {
	out, err := w.host("h1").Run(w.Context(), "dmsetup", "status") // it fails when a device goes while it looks
	return err == nil && out == fmt.Sprintf("disk: 0 32768 lab version %d\n", version)
}

// exchange begins a rollout of a build.
func (w *world) exchange(build, from string) (id string) {
	w.Helper()
	file := w.file(build + ".yaml")
	text := fmt.Sprintf("name: %s\ntarget: {module: %[1]s, from: %s}\nwaves: [{size: 100%%, soak: 1s}]\nunavailable: 100%%\n", build, from)
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		w.Fatal(err)
	}
	return w.started(build, file)
}

// verified has the guest write to the disk and read it again while f runs: each block must
// hold what was written to it.
func (w *world) verified(f func()) (found guestwire.Verified) {
	w.Helper()
	w.guest("h1", "sh", "-c", "lab-guest verify /dev/dm-0 >/tmp/verified 2>&1 & echo $! >/tmp/verifier")
	f()
	out := w.guest("h1", "sh", "-c", "pid=$(cat /tmp/verifier); kill $pid; while [ -e /proc/$pid ]; do sleep 0.1; done; cat /tmp/verified")
	if err := json.Unmarshal([]byte(out), &found); err != nil || found.Errors > 0 || found.Operations == 0 {
		w.Fatalf("the disk: %v: %s", err, out)
	}
	return found
}

var library = regexp.MustCompile(`/\S+`)

// putProgram copies a program of this machine to a guest, with its libraries.
func (w *world) putProgram(host, name string) {
	w.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		w.Skipf("%s is missing: scripts/setup installs it", name)
	}
	libraries, err := exec.CommandContext(w.Context(), "ldd", path).Output()
	if err != nil {
		w.Fatal(err)
	}
	for _, file := range append(library.FindAllString(string(libraries), -1), path) {
		content, err := os.ReadFile(file)
		if err != nil {
			w.Fatal(err)
		}
		to := file
		if file == path {
			to = filepath.Join("/bin", name)
		}
		if err := w.host(host).Put(w.Context(), to, 0o755, content); err != nil {
			w.Fatal(err)
		}
	}
}
