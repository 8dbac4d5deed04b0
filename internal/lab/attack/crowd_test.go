package attack

import (
	"context"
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

	"afloat/internal/agent"
	"afloat/internal/agent/agenttest"
)

// crowd runs agents in processes of their own, as one may not open enough files for all.
func (w *World) crowd(agents []*Agent, beat time.Duration) (end func()) {
	const each = 2500
	apart := 8 * time.Millisecond * time.Duration((len(agents)+each-1)/each) // no fleet boots in one instant
	var ends []func()
	for some := range slices.Chunk(agents, each) {
		cmd := exec.Command("nice", "afloat-crowd", beat.String(), apart.String())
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

// crowdMain is `afloat-crowd BEAT APART DIR...`. It ends with its input, and says what its agents warned of.
func crowdMain() {
	debug.SetGCPercent(200) // the processors are the server's too
	beat, _ := time.ParseDuration(os.Args[1])
	apart, _ := time.ParseDuration(os.Args[2])
	next := time.Tick(apart)
	said := &sayings{count: map[string]int{}}
	for _, dir := range os.Args[3:] {
		<-next
		a, err := agentIn(dir)
		if err != nil {
			log.Fatal(err)
		}
		daemon, err := agent.New(agent.Options{Folder: a.Folder, Kernel: a.Kernel, Machine: a.Kernel, Log: slog.New(said), Timing: agent.Timing{Look: time.Hour, Beat: beat}})
		if err != nil {
			log.Fatal(err)
		}
		go func() { log.Fatal(daemon.Run(context.Background())) }()
	}
	_, _ = io.Copy(io.Discard, os.Stdin)
	fmt.Print(said)
}

// agentIn is the host whose disk and kernel are in a folder.
func agentIn(dir string) (a *Agent, err error) {
	a = &Agent{Folder: agent.Folder{State: filepath.Join(dir, "state"), Config: filepath.Join(dir, "etc")}}
	a.Kernel, err = agenttest.NewKernel(filepath.Join(dir, "kernel"))
	return a, err
}
