package agent_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/agent/alone"
	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/executor"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

var (
	tool2  = pkg("tool", "2")
	badWeb = pkg("web", failsToStart)
)

func TestAloneBlocksABadVersionUntilANewerOne(t *testing.T) {
	l := newLoneHost(t, tool2, badWeb)
	l.ends(l.update, alone.Incomplete, "updated 1 package; blocked web=2-fails; restarted 1 service")
	l.has("1", "")
	l.effects = nil
	l.ends(l.update, alone.Unchanged, "nothing to install; skipped 1 blocked package")
	l.has("1", "refresh")
	l.publish(tool2, pkg("web", "3"))
	l.ends(l.update, alone.Done, "updated 1 package; restarted 1 service")
	l.has("3", "")
	l.isAtRest()

	l.restarted = false // time has passed
	l.ends(l.undo("tool"), alone.Done, "undid 1 package; blocked tool=2")
	if _, err := l.command(l.undo("tool")); err == nil {
		t.Error("an update was undone twice")
	}
	l.ends(l.update, alone.Unchanged, "")
	_, err := alone.Unblock(t.Context(), l.folder.State, "tool", l.onProgress)
	must(t, err)
	l.ends(l.update, alone.Done, "updated 1 package")
	if runs := l.isAtRest().Runs; len(runs) != 4 {
		t.Errorf("the history has %+v, want the 4 runs that changed the host", runs)
	}
}

// Each kill hits a new pair of versions on the same host, so the test also shows that nothing piles up.
func TestAloneKilledAtEveryStep(t *testing.T) {
	t.Parallel()
	for _, place := range []string{"between steps", "in a step"} {
		for _, cut := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/power cut %v", place, cut), func(t *testing.T) {
				l, broken := newLoneHost(t), 0
				for step := 1; ; step++ {
					tool := pkg("tool", fmt.Sprint(100+step))
					l.publish(tool, badWeb)
					l.with(func() {
						if l.points, l.effects = 0, nil; place == "in a step" {
							l.crashAt = step
						} else {
							l.killAt = step
						}
					})
					if _, err := l.command(l.update); !l.killed.Load() {
						if t.Logf("%d kills, of which %d left the service broken", step-1, broken); err != nil || broken == 0 {
							t.Errorf("the next run had nothing to repair (%v)", err)
						}
						return
					}
					if cut {
						l.boot()
					}
					l.with(func() {
						if l.half || l.running["web"] != "1" {
							broken++
						}
					})
					l.ends(l.update, alone.Incomplete, "")
					l.has("1", "")
					runs := l.isAtRest(badWeb.String()).Runs
					if last := runs[len(runs)-1]; len(runs) != step || len(last.Installed) != 1 || l.installed["tool"] != tool.Version {
						t.Fatalf("after kill %d, the host has %v and %d runs, the last %+v", step, l.installed, len(runs), last)
					}
					_, err := alone.Unblock(t.Context(), l.folder.State, "web", l.onProgress)
					must(t, err)
				}
			})
		}
	}
}

// No daemon restarts a killed run at once, so the time until the next must not count against the update.
func TestAloneResumedLateGetsTimeForItsChecks(t *testing.T) {
	l := newLoneHost(t, web2)
	l.onProgress = func(line string) {
		if line == "running health checks" && l.killAt == 0 {
			l.killAt = l.points + 1
		}
		l.with(func() { l.sick = line == "running health checks" }) // only the first attempt fails
	}
	if _, err := l.command(l.update); !l.killed.Load() {
		t.Fatalf("the run was not killed (%v)", err)
	}
	l.ends(func(ctx context.Context, h alone.Host) (*alone.Run, error) {
		h.Machine, h.VerifyWithin = aDayLater{h.Machine}, time.Minute
		return l.resume(ctx, h)
	}, alone.Done, "")
}

type aDayLater struct{ executor.Machine }

func (m aDayLater) Uptime() (time.Duration, error) {
	uptime, err := m.Machine.Uptime()
	return uptime + 24*time.Hour, err
}

func TestAloneUndoesALateFailure(t *testing.T) {
	l := newLoneHost(t, tool2, web2)
	l.request.Watch = 30 * time.Second
	l.onProgress = func(line string) {
		if strings.HasPrefix(line, "watching") {
			l.with(func() { l.exits += 2 })
		}
	}
	l.ends(l.update, alone.Incomplete, "updated 2 packages; undid 1 package; suspects web=2; restarted 1 service")
	l.has("1", "")
	l.isAtRest("web=2")
}

func TestAloneTriesAKernelOnce(t *testing.T) {
	t.Parallel()
	for _, reboot := range []string{"in the run", "in a later run", "by the administrator"} {
		for _, kernel := range []string{"works", "panics", "is unhealthy"} {
			t.Run(reboot+"/"+kernel, func(t *testing.T) {
				l := newLoneHost(t, newKernel, web2)
				switch kernel {
				case "panics":
					must(t, l.loader.Break(otherKernel))
				case "is unhealthy":
					must(t, l.Sicken(otherKernel))
				}
				if reboot != "in the run" {
					l.ends(l.update, alone.Done, "")
				}
				if l.request.Reboot = reboot != "by the administrator"; l.request.Reboot {
					l.ends(l.update, alone.Rebooting, "")
				}
				run := &alone.Run{Outcome: alone.Rebooting}
				for boots := 0; boots < 4 && (run.Outcome == alone.Rebooting || run.Outcome == alone.Broken); boots++ {
					l.isDefault(l.loader, oldKernel)
					l.boot()
					var err error
					run, err = l.command(l.resume)
					must(t, err)
				}
				want, outcome, blocked := otherKernel, alone.Done, []string(nil)
				if kernel != "works" {
					want, outcome, blocked = oldKernel, alone.Incomplete, []string{newKernel.String()}
				}
				id, err := l.kernel.Kernel()
				if _, kept := l.installed[newKernel.Name]; err != nil || id.Release != want || run.Outcome != outcome || kept != (want == otherKernel) {
					t.Errorf("the host runs %s and has %v after %+v (%v)", id.Release, l.installed, run, err)
				}
				l.isDefault(l.loader, want)
				l.has("2", "")
				l.isAtRest(blocked...)
				if kernel == "is unhealthy" && reboot == "in a later run" { // one failed check is no proof
					l.ends(l.update, alone.Rebooting, "")
					return
				}
				l.ends(l.update, alone.Unchanged, "")
			})
		}
	}
}

func TestAloneAcceptsAKernelOnTrial(t *testing.T) {
	l := newLoneHost(t, newKernel)
	must(t, l.Sicken(otherKernel))
	l.ends(l.update, alone.Done, "")
	l.boot()
	l.ends(l.update, alone.Broken, "")
	l.request.Accept = true
	l.ends(l.update, alone.Done, "made kernel "+otherKernel+" the default")
}

func TestAloneWaitsForAnotherRefresh(t *testing.T) {
	l := newLoneHost(t, web2)
	l.errs["refresh"], l.request.Wait = boot.ErrForNow, time.Minute
	l.onProgress = func(line string) {
		if strings.HasPrefix(line, "cannot refresh") {
			delete(l.errs, "refresh")
		}
	}
	l.ends(l.update, alone.Done, "")
}

func TestAloneObstacles(t *testing.T) {
	l := newLoneHost(t, web2)
	stop := filepath.Join(l.folder.Config, "stop")
	must(t, os.WriteFile(stop, nil, 0o644))
	l.ends(l.update, alone.Failed, "the stop file exists (/etc/afloat/stop by default)")
	must(t, errors.Join(os.Remove(stop), l.Object("a backup is running")))
	for range 2 {
		if run := l.ends(l.update, alone.Failed, ""); !strings.Contains(run.Error, "a backup is running") {
			t.Errorf("the error is %q", run.Error)
		}
	}
	l.has("1", "refresh prepare refresh prepare")
	if runs := l.isAtRest().Runs; len(runs) != 2 {
		t.Errorf("the history repeats a failure: %+v", runs)
	}
	must(t, l.Object(""))

	l.ends(func(ctx context.Context, h alone.Host) (*alone.Run, error) {
		ctx, interrupt := context.WithCancel(ctx)
		defer interrupt()
		h.Progress = func(line string) {
			if line == "draining" {
				interrupt()
			}
		}
		return l.update(ctx, h)
	}, alone.Failed, "interrupted")
	l.isAtRest()

	l.errs["refresh"], l.boots, l.request.Reboot = errors.New("one archive is down"), nil, true
	l.ends(l.update, alone.Incomplete, "updated 1 package; restarted 1 service; cannot refresh the package lists: one archive is down")
}

func TestAloneStaysDrainedWhileBroken(t *testing.T) {
	t.Parallel()
	for _, way := range []string{"repair", "accept"} {
		t.Run(way, func(t *testing.T) {
			l := newLoneHost(t, web2)
			l.onProgress = func(line string) {
				if line == "installing packages" {
					must(t, l.Sicken(oldKernel))
				}
			}
			for range 2 {
				if l.ends(l.update, alone.Broken, ""); !l.out {
					t.Fatal("the host is back in rotation")
				}
			}
			if l.request.Accept = way == "accept"; !l.request.Accept {
				must(t, l.Sicken(""))
			}
			if l.onProgress = func(string) {}; l.request.Accept {
				l.ends(l.update, alone.Unchanged, "")
				l.isAtRest("web=2")
				return
			}
			l.ends(l.update, alone.Done, "updated 1 package; restarted 1 service")
			l.isAtRest()
		})
	}
}

func TestAloneKeepsALivePatch(t *testing.T) {
	l := newLoneHost(t, web2)
	local := agent.NewLocal(l.options())
	_, err := local.Apply(t.Context(), l.bundle(agenttest.Module{Name: "fix_a"}), nil)
	must(t, err)
	l.start()
	l.ends(l.update, alone.Done, "")
	l.stop()
	if s, err := local.Status(t.Context(), l.folder); err != nil || len(s.Report.Live) != 1 || !s.Report.Live[0].Enabled || l.loads() != 1 {
		t.Errorf("the host reports %+v after %d loads (%v)", s.Report, l.loads(), err)
	}
}

func TestAloneBesideTheDaemon(t *testing.T) {
	l := newLoneHost(t, tool2, badWeb)
	l.ends(l.update, alone.Incomplete, "")
	l.start()
	l.order(1, false, packages.ThenRestart, pkg("libc", "2"), badWeb)
	before := l.done(1).UpdateResult
	if len(before.LeftOut) != 1 || before.LeftOut[0].Code != reason.PackageHeld {
		t.Errorf("the host's block does not bind the server: %+v", before)
	}

	l.with(func() { l.effects, l.crashAt = nil, 2 })
	if _, err := l.command(l.undo("tool")); !errors.Is(err, alone.ErrInterrupted) {
		t.Fatalf("the undo was not killed: %v", err)
	}
	l.wait(wire.PhaseWaiting, 1, "a local update is in progress")
	polltest.Until(t, "the daemon to finish the undo", func() bool { return !alone.Unfinished(l.folder.State) })
	l.has("1", "drain undo undo return")
	l.isAtRest(badWeb.String(), "tool=2")
	polltest.Until(t, "the result of the server's order to be as before", func() (same bool) {
		l.server.locked(func() {
			for _, r := range l.server.reports[l.id] {
				if same = r.Phase == wire.PhaseApplied && r.UpdateResult.Equal(before); converge.IsLocal(r.Nonce) || r.Phase == wire.PhaseFailed {
					t.Errorf("the server got %+v", r)
				}
			}
		})
		return same
	})

	drain := l.desired(2, "")
	drain.Out = true
	l.server.order(drain)
	l.server.wait(l.id, "the drain", func(r wire.Report) bool { return r.Generation == 2 && r.Out })
	if _, err := l.command(l.undo("libc")); !errors.Is(err, converge.ErrServerAction) {
		t.Errorf("an undo during the server's drain returned %v", err)
	}
}
