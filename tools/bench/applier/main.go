// Command bench-applier runs in a guest of the lab. It applies one live patch
// again and again, by turns through the agent's own code and bare: the system
// call, and reading sysfs until the transition is over. A third method is minimalLoader. It prints the
// milliseconds of each as JSON. With the argument "calls" it times two system calls instead.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/livepatch"
)

func main() {
	if err := run(context.Background(), os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "bench-applier:", err)
		os.Exit(1)
	}
}

// applier holds both ways to apply the same module.
type applier struct {
	local  *agent.Local
	file   []byte // the bundle
	module string // path of the .ko inside it
	name   string
}

func run(ctx context.Context, args []string) error {
	if len(args) == 1 && args[0] == "calls" {
		return printCallCost()
	}
	if len(args) != 4 {
		return errors.New("want BUNDLE MODULE.ko NAME ROUNDS, or calls")
	}
	rounds, err := strconv.Atoi(args[3])
	if err != nil {
		return err
	}
	agent.TuneApply() // as "afloat-agent apply" does
	k, err := livepatch.Open()
	if err != nil {
		return err
	}
	defer k.Close()
	a := applier{module: args[1], name: args[2]}
	if a.file, err = os.ReadFile(args[0]); err != nil {
		return err
	}
	a.local = agent.NewLocal(agent.Options{
		Folder: agent.Folder{State: agent.DefaultState, Config: agent.DefaultConfig},
		Kernel: k, Machine: boot.Machine{}, Log: slog.New(slog.DiscardHandler),
	})
	took, err := a.rounds(ctx, rounds)
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(took)
}

type times struct {
	Agent   []float64 `json:"agent_ms"`
	Bare    []float64 `json:"bare_ms"`
	Minimal []float64 `json:"minimal_ms"`
}

// rounds lets all methods begin each round at the same point of a second, another one
// in each round: the kernel looks at a transition once a second, so what comes
// right after one ended would always wait equally long.
func (a *applier) rounds(ctx context.Context, n int) (times, error) {
	var t times
	minimal, err := newMinimalLoader(a)
	if err != nil {
		return t, err
	}
	defer minimal.journal.Close()
	turns := []func(context.Context) error{
		func(ctx context.Context) error { return a.turn(ctx, &t.Agent, a.agent, a.agentOff) },
		func(ctx context.Context) error { return a.turn(ctx, &t.Bare, a.bare, a.bareOff) },
		func(ctx context.Context) error { return a.turn(ctx, &t.Minimal, minimal.load, a.bareOff) },
	}
	for i := range n {
		for j := range turns {
			_, phase := math.Modf(float64(i) * math.Phi)
			time.Sleep(time.Duration(phase * float64(time.Second)))
			if err := turns[(i+j)%len(turns)](ctx); err != nil {
				return t, fmt.Errorf("round %d: %w", i+1, err)
			}
		}
	}
	return t, nil
}

func (a *applier) turn(ctx context.Context, took *[]float64, on, off func(context.Context) error) error {
	start := time.Now()
	if err := on(ctx); err != nil {
		return err
	}
	*took = append(*took, float64(time.Since(start).Microseconds())/1000)
	return off(ctx)
}

func (a *applier) agent(ctx context.Context) error {
	_, err := a.local.Apply(ctx, a.file, nil)
	return err
}

// agentOff also unloads the module, which the agent leaves to the next boot: the kernel
// takes no other of its name.
func (a *applier) agentOff(ctx context.Context) error {
	if _, err := a.local.Revert(ctx, nil); err != nil {
		return err
	}
	return a.unload()
}

func (a *applier) bare(context.Context) error {
	f, err := os.Open(a.module)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := unix.FinitModule(int(f.Fd()), "", 0); err != nil {
		return fmt.Errorf("load: %w", err)
	}
	return a.settled()
}

func (a *applier) bareOff(context.Context) error {
	if err := os.WriteFile(a.sysfs("enabled"), []byte("0"), 0); err != nil {
		return err
	}
	if err := a.settled(); err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, unix.ENODEV) {
		return err
	}
	return a.unload()
}

// unload ends when the module is gone.
func (a *applier) unload() error {
	for {
		switch err := unix.DeleteModule(a.name, unix.O_NONBLOCK); {
		case errors.Is(err, unix.EAGAIN), errors.Is(err, unix.EBUSY):
			time.Sleep(poll)
		case err == nil, errors.Is(err, unix.ENOENT):
			return nil
		default:
			return fmt.Errorf("unload %s: %w", a.name, err)
		}
	}
}

// poll is the interval at which the agent looks at a transition, too.
const poll = 15 * time.Millisecond

// settled returns when the live patch is in no transition.
func (a *applier) settled() error {
	for {
		text, err := os.ReadFile(a.sysfs("transition"))
		if err != nil || string(text) == "0\n" {
			return err
		}
		if err := sleepExactly(poll); err != nil {
			return fmt.Errorf("wait for the transition: %w", err)
		}
	}
}

// sleepExactly sleeps without the agent's timer slack, which would lengthen the bare method's time.
func sleepExactly(d time.Duration) error {
	runtime.LockOSThread() // each thread has its own slack
	defer runtime.UnlockOSThread()
	slack, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	if err != nil {
		return err
	}
	if err := unix.Prctl(unix.PR_SET_TIMERSLACK, 1, 0, 0, 0); err != nil {
		return err
	}
	left := unix.NsecToTimespec(d.Nanoseconds())
	for err = unix.EINTR; errors.Is(err, unix.EINTR); {
		err = unix.Nanosleep(&left, &left)
	}
	return errors.Join(err, unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(slack), 0, 0, 0))
}

func (a *applier) sysfs(file string) string {
	return filepath.Join("/sys/kernel/livepatch", a.name, file)
}
