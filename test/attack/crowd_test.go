package attack

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
)

// crowd runs agents in processes of their own, as one may not open enough files for all.
func (w *World) crowd(agents []*Agent, beat time.Duration) (end func()) {
	const each = 2500
	var ends []func()
	for some := range slices.Chunk(agents, each) {
		cmd := exec.Command("nice", "afloat-crowd", beat.String())
		for _, a := range some {
			cmd.Args = append(cmd.Args, filepath.Dir(a.Folder.State))
		}
		cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
		in, err := cmd.StdinPipe()
		w.check(err)
		w.check(cmd.Start())
		ends = append(ends, func() { in.Close(); w.check(cmd.Wait()) })
	}
	end = sync.OnceFunc(func() {
		for _, one := range ends {
			one()
		}
	})
	w.t.Cleanup(end)
	return end
}

// crowdMain is `afloat-crowd BEAT DIR...`. It ends with its input, and says what its agents warn of.
func crowdMain() {
	debug.SetGCPercent(200) // the processors are the server's too
	beat, _ := time.ParseDuration(os.Args[1])
	said := &sayings{count: map[string]int{}}
	for _, dir := range os.Args[2:] {
		go func() { log.Fatal(runIn(dir, beat, said)) }()
	}
	go func() {
		for range time.Tick(30 * time.Second) {
			fmt.Print(said.news())
		}
	}()
	_, _ = io.Copy(io.Discard, os.Stdin)
	fmt.Print(said.news())
}

// runIn runs the agent of a folder for good.
func runIn(dir string, beat time.Duration, said slog.Handler) error {
	a, err := agentIn(dir)
	if err != nil {
		return err
	}
	o := agent.Options{Folder: a.Folder, Kernel: a.Kernel, Machine: a.Kernel, Log: slog.New(said), Timing: agent.Timing{Look: time.Hour, Beat: beat}}
	daemon, err := agent.New(agenttest.PackageHost(dir).Enable(o, a.Kernel))
	if err := errors.Join(err, a.Kernel.Hold()); err != nil {
		return err
	}
	return daemon.Run(context.Background())
}

// agentIn is the host whose disk and kernel are in a folder.
func agentIn(dir string) (a *Agent, err error) {
	a = &Agent{Folder: agent.Folder{State: filepath.Join(dir, "state"), Config: filepath.Join(dir, "etc")}}
	a.Kernel, err = agenttest.NewKernel(filepath.Join(dir, "kernel"))
	return a, err
}
