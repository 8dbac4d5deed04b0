package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/host/crash"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// faultQuiet is how long the kernel log must be silent for a fault without an
// end mark to be complete.
const faultQuiet = time.Second

// followLog turns the kernel log into faults.
func (a *Agent) followLog(ctx context.Context) {
	if a.o.Crash == nil {
		return
	}
	lines := make(chan crash.Line)
	var source sync.WaitGroup
	source.Go(func() {
		defer close(lines)
		for ctx.Err() == nil {
			a.follow(ctx, lines)
		}
	})
	defer source.Wait()
	var parser crash.Parser
	quiet := time.NewTimer(faultQuiet)
	defer quiet.Stop()
	for {
		var f *crash.Fault
		select {
		case l, ok := <-lines:
			if !ok {
				return
			}
			quiet.Reset(faultQuiet)
			f = parser.Add(l)
		case <-quiet.C:
			f = parser.Flush()
		}
		if f != nil && a.backed(ctx, *f) {
			a.fault(ctx, *f)
		}
	}
}

// taintLags is how long the kernel may take from its last line about a fault to the flag.
const taintLags = 100 * time.Millisecond

// backed says whether the kernel knows of the fault that its log tells of. If it
// cannot be asked, the log counts.
func (a *Agent) backed(ctx context.Context, f crash.Fault) bool {
	for try := range 2 {
		if try > 0 && wait.Sleep(ctx, taintLags) != nil {
			return false
		}
		flags, err := a.o.Crash.Tainted()
		if err != nil {
			a.o.Log.Warn("cannot read the kernel's taint flags; treating the logged fault as real", "err", err)
			return true
		}
		if f.Backed(flags) {
			return true
		}
	}
	a.o.Log.Warn("ignoring a kernel log message that looks like a fault, because the kernel has no matching taint flag", "text", f.Text)
	return false
}

// followAgain is how long to wait before the kernel log is opened again.
const followAgain = 10 * time.Second

// follow reads the kernel log until ctx ends or it cannot be read; then the
// agent is blind for a while, and says so.
func (a *Agent) follow(ctx context.Context, lines chan<- crash.Line) {
	err := a.o.Crash.Follow(ctx, func(l crash.Line) {
		a.blind.Store(nil)
		select {
		case lines <- l:
		case <-ctx.Done():
		}
	})
	if ctx.Err() != nil {
		return
	}
	if err == nil {
		err = errors.New("the kernel log ended")
	}
	level := slog.LevelError
	if a.o.Container {
		level, err = slog.LevelInfo, fmt.Errorf("the host is a container: %w", err)
	}
	if before := a.blind.Swap(new(err.Error())); before == nil || *before != err.Error() {
		a.o.Log.Log(ctx, level, "cannot read the kernel log; crash detection is unavailable", "err", err)
	}
	_ = wait.Sleep(ctx, followAgain) // an error means that ctx has ended, which the caller sees
}

func (a *Agent) fault(ctx context.Context, f crash.Fault) {
	select {
	case a.faults <- f:
	case <-ctx.Done():
	}
}

// crash journals crash evidence under the live patch that was loaded then.
func (a *Agent) crash(ctx context.Context, f crash.Fault) {
	boot, err := a.o.Machine.Boot()
	if err == nil {
		err = a.host.Journal.Do(ctx, func(t *disk.Tx) error {
			j := t.State()
			if j.Boot != boot {
				return errors.New("the journal has no record of this boot yet")
			}
			live := j.LiveAt(f.Since)
			c := &wire.Crash{
				ID: fmt.Sprintf("%s-%s-%s", f.Kind, boot, f.Signature), Kind: f.Kind, Boot: boot,
				Live: live, Off: j.OffBefore(live), Signature: f.Signature, Text: f.Text,
			}
			if j.Knows(c.ID) {
				return nil
			}
			a.o.Log.Warn("detected a kernel fault", "kind", c.Kind, "signature", c.Signature, "bundle", c.Live.Short())
			return t.Append(converge.Record{Kind: converge.RecordCrash, Boot: boot, Uptime: f.Since, Crash: c})
		})
	}
	if err != nil {
		a.o.Log.Error("cannot record the kernel fault in the journal", "kind", f.Kind, "signature", f.Signature, "err", err)
	}
}
