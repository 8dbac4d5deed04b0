package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/lab"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

const policy = `name: bench
target: {live: bench}
waves:
  - {name: all, size: 100%, soak: 1h}
gate:
  crashes: {cap: {excess: 1/1000, within: 24h}}
  onInconclusive: continue
  onRevert: revert
budgets:
  - {name: service, unavailable: 1}
`

// guest measures the agent in one guest: its memory as a daemon that a rollout
// made apply a live patch, then applying against a bare module load.
func (b *bench) guest(ctx context.Context) error {
	s, err := b.sealed(ctx)
	if err != nil {
		return err
	}
	return b.withGuest(ctx, nil, func(l *lab.Lab, h *lab.Host) error {
		if err := b.daemon(ctx, l, h); err != nil {
			return err
		}
		if err := h.StopAgent(ctx); err != nil {
			return err
		}
		if _, err := h.Run(ctx, "/bin/afloat-agent", "revert"); err != nil {
			return err
		}
		took, err := b.applies(ctx, h, s, b.Applies)
		if err != nil {
			return err
		}
		b.emit("apply_ms", median(took.Agent), "ms")
		b.emit("apply_bare_ms", median(took.Bare), "ms")
		b.emit("apply_ratio", median(took.Agent)/median(took.Bare), "ratio")
		b.emit("apply_ratio_limit", median(took.Minimal)/median(took.Bare), "ratio")
		b.emit("apply_ratio_target", 1.25, "ratio")
		return nil
	})
}

// withGuest does something with a lab of one guest, and ends that.
func (b *bench) withGuest(ctx context.Context, env []string, do func(*lab.Lab, *lab.Host) error) (err error) {
	dir := b.file("lab")
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
		defer cancel()
		_, e := b.afloat(ctx, nil, "lab", "down", "--dir", dir)
		err = errors.Join(err, e, os.RemoveAll(dir))
	}()
	b.say("booting a guest")
	_, err = b.afloat(ctx, env, "lab", "up", "--dir", dir, "--hosts", "1", "--kernel", b.Kit.Ref.String(), "--module", "netconsole",
		"--publisher-key", b.file("publisher.pub"))
	if err != nil {
		return err
	}
	l, err := lab.Open(dir)
	if err != nil {
		return err
	}
	return do(l, l.Hosts()[0])
}

// sealed builds the smallest of the patches.
func (b *bench) sealed(ctx context.Context) (*bundle.Bundle, error) {
	s := &subject{}
	if _, err := b.write(s, single()[0]); err != nil {
		return nil, err
	}
	if _, err := b.afloat(ctx, nil, b.buildArgs(s)...); err != nil {
		return nil, err
	}
	file, err := os.ReadFile(b.file("bench.afloat"))
	if err != nil {
		return nil, err
	}
	return bundle.Decode(file)
}

// daemon lets the server order the patch, and looks at the agent after that.
func (b *bench) daemon(ctx context.Context, l *lab.Lab, h *lab.Host) error {
	b.say("rolling out the patch")
	env := []string{"AFLOAT_SOCKET=" + l.ServerSocket()}
	if err := os.WriteFile(b.file("bench.yaml"), []byte(policy), 0o644); err != nil {
		return err
	}
	for _, args := range [][]string{{"bundle", "add", b.file("bench.afloat")}, {"rollout", "start", b.file("bench.yaml")}} {
		if _, err := b.afloat(ctx, env, args...); err != nil {
			return err
		}
	}
	report, err := b.applied(ctx, env)
	if err != nil {
		return err
	}
	b.say("the daemon took %d ms to apply", report)
	status, err := h.Script(ctx, "cat /proc/"+agentPID+"/status")
	if err != nil {
		return err
	}
	rss := megabytes(status, "VmRSS:")
	if rss == 0 {
		return errors.New("cannot read the agent's memory use")
	}
	b.emit("agent_rss_mb", rss, "MB")
	return b.idle(ctx, h)
}

// agentPID is the daemon's in a shell: its probes are processes of the same name, and younger.
const agentPID = "$(pidof afloat-agent | tr ' ' '\\n' | sort -n | head -1)"

// idle is how much of a processor the agent takes on a host that does nothing, with the probes that it
// starts while the live patch is not proven.
func (b *bench) idle(ctx context.Context, h *lab.Host) error {
	if b.Idle <= 0 {
		return nil
	}
	b.say("watching the agent for %s", b.Idle)
	before, err := agentTicks(ctx, h)
	if err != nil {
		return err
	}
	over := time.NewTimer(b.Idle)
	defer over.Stop()
	select {
	case <-over.C:
	case <-ctx.Done():
		return ctx.Err()
	}
	after, err := agentTicks(ctx, h)
	if err != nil {
		return err
	}
	const ticksPerSecond = 100
	b.emit("agent_idle_cpu_percent", float64(after-before)/ticksPerSecond/b.Idle.Seconds()*100, "%")
	return nil
}

// agentTicks is the processor time of the agent and of the processes that it has started.
func agentTicks(ctx context.Context, h *lab.Host) (sum int, err error) {
	stat, err := h.Script(ctx, "cat /proc/"+agentPID+"/stat")
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(stat, ") ") // the name may have blanks
	f := strings.Fields(rest)
	if len(f) < 15 {
		return 0, fmt.Errorf("cannot parse the agent's process status %q", stat)
	}
	for _, ticks := range f[11:15] { // its own time as a user and in the kernel, and that of its children
		n, err := strconv.Atoi(ticks)
		if err != nil {
			return 0, err
		}
		sum += n
	}
	return sum, nil
}

// applied waits until the host reports the patch; it returns how many
// milliseconds the host says it took.
func (b *bench) applied(ctx context.Context, env []string) (int64, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, 2*time.Minute, errors.New("the guest did not apply the patch within 2 minutes"))
	defer cancel()
	var err error
	for range wait.Poll(ctx, 500*time.Millisecond) {
		var out string
		if out, err = b.afloat(ctx, env, "hosts", "-o", "json"); err == nil {
			var hosts []api.Host
			if err := json.Unmarshal([]byte(out), &hosts); err != nil {
				return 0, fmt.Errorf("read hosts: %w", err)
			}
			for _, h := range hosts {
				if h.Report != nil && h.Report.ApplyMS > 0 {
					return h.Report.ApplyMS, nil
				}
			}
		}
	}
	return 0, errors.Join(context.Cause(ctx), err)
}

// times of the rounds, in milliseconds.
type times struct {
	Agent []float64 `json:"agent_ms"`
	Bare  []float64 `json:"bare_ms"`
	// Minimal is a bare load with the signature check and two synced writes.
	Minimal []float64 `json:"minimal_ms"`
}

// applies runs the rounds inside the guest, whose daemon has ended, with the live patch
// that was built last.
func (b *bench) applies(ctx context.Context, h *lab.Host, s *bundle.Bundle, rounds int) (times, error) {
	var took times
	file, err := os.ReadFile(b.file("bench.afloat"))
	if err != nil {
		return took, err
	}
	program, err := os.ReadFile(filepath.Join(b.Bin, "bench-applier"))
	if err != nil {
		return took, err
	}
	for path, content := range map[string][]byte{
		"/tmp/applier": program, "/tmp/bench.afloat": file, "/tmp/bench.ko": s.Payload,
	} {
		if err := h.Put(ctx, path, 0o755, content); err != nil {
			return took, err
		}
	}
	b.say("applying the patch %d times each way", rounds)
	out, err := h.Run(ctx, "/tmp/applier", "/tmp/bench.afloat", "/tmp/bench.ko", s.Manifest.Module, strconv.Itoa(rounds))
	if err != nil {
		return took, err
	}
	if err := json.Unmarshal([]byte(out), &took); err != nil {
		return took, fmt.Errorf("read rounds: %w", err)
	}
	if len(took.Agent) != rounds || len(took.Bare) != rounds || len(took.Minimal) != rounds {
		return took, fmt.Errorf("got %d, %d and %d rounds, expected %d", len(took.Agent), len(took.Bare), len(took.Minimal), rounds)
	}
	b.say("agent %.0f ms", took.Agent)
	b.say("bare  %.0f ms", took.Bare)
	b.say("limit %.0f ms", took.Minimal)
	return took, nil
}
