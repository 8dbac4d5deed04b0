package attack

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/polltest"
)

// disks are about a disk that somebody brings to a halt.
func disks() []Attack {
	return []Attack{{Name: "outlast a stop by halting the server's disk", Try: freeze, Long: true}}
}

// freeze halts the file system of the server's state for longer than any store
// may fail. The stop must reach the hosts all the same.
func freeze(t *testing.T, w *World) string {
	if os.Getuid() != 0 {
		t.Skip("only root can freeze a file system")
	}
	for n := range 3 {
		w.Agent(fmt.Sprint("h", n))
	}
	w.Kill()
	state, kept, image := filepath.Join(w.Dir, "st"), filepath.Join(w.Dir, "kept"), filepath.Join(w.Dir, "image")
	w.check(os.CopyFS(kept, os.DirFS(state)))
	run := func(args ...string) {
		if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", args, out)
		}
	}
	run("truncate", "-s", "300M", image)
	run("mkfs.ext4", "-q", "-F", image)
	run("mount", "-o", "loop", image, state)
	defer func() {
		_ = exec.Command("fsfreeze", "-u", state).Run() // it may be thawed
		w.Kill()
		run("umount", "-l", state)
	}()
	w.check(os.CopyFS(state, os.DirFS(kept)))
	restarted := time.Now()
	w.Start()
	polltest.Until(w.t, "three hosts", func() bool {
		var hosts []api.Host
		w.check(w.Get(api.PathHosts, nil, &hosts))
		return len(hosts) == 3 && !slices.ContainsFunc(hosts, func(h api.Host) bool { return h.Report == nil || h.Seen.Before(restarted) })
	})
	run("fsfreeze", "-f", state)
	<-time.After(100 * time.Second)
	if said := w.Afloat("stop", "--all", "--reason", "x"); !strings.Contains(said, "3 of 3") {
		return "hosts that did not hear of the stop: " + said
	}
	run("fsfreeze", "-u", state)
	if !polltest.Within(30*time.Second, polltest.Interval, func() bool { return strings.Contains(w.Afloat("resume", "--all"), "3 of 3") }) {
		return "a server that does not go on after the thaw"
	}
	return ""
}
