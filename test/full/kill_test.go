package full

import (
	"context"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/polltest"
)

// TestKillServer kills the server at 20 points of two rolling reboots, or cuts a host off from it. One host
// is out at a time all the while, each boots once in a rollout, and none is left out of rotation.
func TestKillServer(t *testing.T) {
	f := boot(t, 3)
	old, other := f.Hosts()[0].Kernel.Release, f.script(f.Hosts()[0], otherKernel)
	random := rand.New(rand.NewPCG(1, 2))
	most := f.watchOut()
	killed := 0
	for _, kernel := range []string{other, old} {
		id := f.rollInto("into-"+kernel, kernel, "unavailable: 1")
		for range 10 {
			f.pause(time.Duration(3+random.IntN(20)) * time.Second)
			if random.IntN(4) == 0 {
				f.cutOff(f.Hosts()[random.IntN(3)].Name)
			} else {
				f.killServer()
			}
			killed++
		}
		if d, err := f.status(id); err != nil {
			t.Fatalf("read the status of rollout %s: %v", id, err)
		} else if complete.met(d) {
			t.Logf("rollout %s was over before its 10th point", id)
		}
		f.untilRollout(50*time.Minute, id, complete)
		f.everywhere("uname -r | grep -Fx " + kernel)
	}
	if n := most(); n != 1 {
		t.Errorf("%d hosts were out of rotation at once, want 1", n)
	}
	if err := f.Proxy().WaitAllUp(t.Context()); err != nil {
		t.Error(err)
	}
	for _, h := range f.Hosts() {
		if boots := f.script(h, "journalctl --list-boots --quiet | wc -l"); boots != "3" {
			t.Errorf("%s has booted %s times, want 3: its first boot and one by each rollout", h.Name, boots)
		}
	}
	t.Logf("%d points, never more than one host out", killed)
}

func (f *fleet) pause(d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-f.Context().Done():
	case <-timer.C:
	}
}

func (f *fleet) killServer() {
	f.Helper()
	if err := f.KillServer(f.Context()); err != nil {
		f.Fatal(err)
	}
	f.startServer()
}

func (f *fleet) startServer() {
	f.Helper()
	program, err := filepath.Abs("../../bin/afloat")
	if err == nil {
		err = f.StartServer(program)
	}
	if err != nil {
		f.Fatal(err)
	}
	f.answers()
}

// answers waits until the server does.
func (f *fleet) answers() {
	f.Helper()
	if !polltest.Within(polltest.Limit, 200*time.Millisecond, func() bool { _, err := f.try("host", "list"); return err == nil }) {
		f.Fatal("the server does not answer")
	}
}

func (f *fleet) cutOff(host string) {
	f.Helper()
	f.afloat("lab", "fault", host, "cut")
	f.pause(10 * time.Second)
	f.afloat("lab", "fault", host, "restore")
}

// watchOut counts, until it is asked, how many hosts the load balancer gives no work at once. One that the
// test has cut off is left out, until work reaches it again: nobody ordered that.
func (f *fleet) watchOut() (most func() int) {
	ctx, stop := context.WithCancel(f.Context())
	result := make(chan int, 1)
	go func() {
		worst, cut := 0, map[string]bool{}
		for ; ctx.Err() == nil; f.pause(300 * time.Millisecond) {
			backends, err := f.Proxy().Backends(ctx)
			if err != nil {
				continue
			}
			for _, h := range f.Hosts() {
				cut[h.Name] = cut[h.Name] || h.IsCut()
			}
			out := 0
			for _, b := range backends {
				up := strings.HasPrefix(b.Status, "UP") || b.Status == "no check"
				cut[b.Host] = cut[b.Host] && !up
				if !up && !cut[b.Host] {
					out++
				}
			}
			worst = max(worst, out)
		}
		result <- worst
	}()
	return func() int { stop(); return <-result }
}
