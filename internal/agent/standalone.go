package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/agent/client"
	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/executor"
	"github.com/afloat-project/afloat/internal/host/crash"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Joined reports whether the host has joined a server. An unreadable identity counts as joined.
func Joined(f Folder) bool {
	_, err := client.LoadIdentity(f.State)
	return !errors.Is(err, client.ErrNotJoined)
}

// HasPackagedPatches reports whether a package has put a live patch into dir. The packages then choose the patch.
func HasPackagedPatches(dir string) bool {
	installed, _ := os.ReadDir(dir) // a missing directory has none
	return len(installed) > 0
}

// RunStandalone is the daemon of a host without a server. Its live patches are packages in dir, or
// come from the administrator or a feed. It loads the running kernel's patch after each boot, and guards
// it as Run does. It returns when ctx ends or the host joins a server.
func RunStandalone(ctx context.Context, o Options, dir string) error {
	o.Modprobe, o.Timing = nil, o.Timing.withDefaults()
	a := &Agent{o: o, faults: make(chan crash.Fault)}
	a.host = executor.NewStandalone(o.executor(fleet.ModeAct), func() string { return *cmp.Or(a.blind.Load(), new("")) })
	path, err := a.host.PackagedPath(dir)
	if err == nil {
		err = a.begin(ctx)
	}
	if err != nil {
		return fmt.Errorf("run agent: %w", err)
	}
	o.Log.Info("the host has not joined a server; keeping its live patches by itself")
	ctx, cancel := context.WithCancel(ctx)
	var follower sync.WaitGroup
	follower.Go(func() { a.followLog(ctx) })
	follower.Go(func() { a.followFeed(ctx) })
	a.guard(ctx, path)
	cancel()
	follower.Wait()
	a.host.Rest()
	ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	if o.Machine.Going(ctx) == "" {
		return nil
	}
	return a.host.MarkShutdown(ctx)
}

// guard steps until ctx ends or the host joins. Later changes to the package reach it through the
// journal, from "afloat-agent sync".
func (a *Agent) guard(ctx context.Context, path string) {
	var chosen bool
	var logged string
	var own lonePatches
	var err error
	if own.loneState, err = readLone(a.o.State); err != nil {
		a.o.Log.Error("cannot read which live patches have failed; starting anew", "err", err)
	}
	a.loadHistory()
	for ctx.Err() == nil && !Joined(a.o.Folder) {
		var refusal error
		if !chosen {
			_, _, refusal = a.host.ChoosePackaged(ctx, path)
			chosen = refusal == nil
		}
		action, err := a.host.Step(ctx)
		if err != nil {
			action = converge.Action{Kind: converge.Wait}
		}
		if err == nil && action.Kind == converge.Wait {
			a.recordOwnPatches(action, &own.cause)
			if KeepsOwnPatches(a.o.Folder) && !HasPackagedPatches(filepath.Dir(path)) {
				var changed bool
				if changed, err = a.chooseOwnPatch(ctx, &own); changed {
					action.After = time.Millisecond
				}
			}
		}
		if err := errors.Join(refusal, err); err != nil && err.Error() != logged && ctx.Err() == nil {
			logged = err.Error()
			a.o.Log.Error("cannot apply the live patch; retrying", "err", err)
		}
		if action.Kind == converge.Wait && action.Reason != "" && action.Reason != a.last.Reason {
			a.last = action
			a.o.Log.Info("host state changed", "phase", action.Phase, "reason", action.Reason)
		}
		a.host.Finish(ctx, action)
		select {
		case <-ctx.Done():
		case <-time.After(a.pause(action)):
		case f := <-a.faults:
			a.crash(ctx, f)
		}
	}
}
