package cli

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/executor"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/host/drain/draintest"
	"github.com/afloat-project/afloat/internal/lab"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const threeServers = `    default-server check inter 100ms fall 2 rise 1
    server web1 unix@DIR/web1
    server web2 unix@DIR/web2
    server web3 unix@DIR/web3
`

// TestRollingReboot has a real server roll three hosts to another kernel, one at a time,
// under load and without retries. Where the hosts say what sends them work, no request
// fails. Where they do not, some do, or the test would prove nothing.
func TestRollingReboot(t *testing.T) {
	for _, drained := range []bool{true, false} {
		t.Run(fmt.Sprintf("drained=%v", drained), func(t *testing.T) {
			balancer := draintest.Start(t, threeServers)
			b := newKillServer(t, rand.New(rand.NewPCG(1, 1)))
			var hosts []*rebooting
			for _, name := range []string{"web1", "web2", "web3"} {
				hosts = append(hosts, b.rebooting(t, balancer, name, drained))
			}
			polltest.Until(t, "hosts that can reboot", func() bool {
				return len(slices.DeleteFunc(b.reported(t), func(h api.Host) bool { return !slices.Contains(h.Report.Abilities, api.ActionReboot) })) == 3
			})
			ctx, stop := context.WithCancel(t.Context())
			result := make(chan lab.Load, 1)
			meter := lab.Meter{URL: balancer.URL, Rate: 100, Timeout: polltest.Limit}
			go func() {
				load, err := meter.Run(ctx, 0)
				if err != nil {
					t.Error(err)
				}
				result <- load
			}()
			r, err := b.client.StartRollout(t.Context(), api.StartRolloutRequest{
				Policy: "name: k\ntarget: {kernel: 6.1.0-56-amd64}\nwaves: [{size: 100%, soak: 0}]\nunavailable: 1\n"})
			check(t, err)
			polltest.Until(t, "the rollout to be complete", func() bool {
				d, err := b.client.Rollout(t.Context(), r.ID)
				return err == nil && d.Ended && d.State == "complete"
			})
			stop()
			load := <-result
			t.Logf("%d requests, %d failed: %s", load.Requests, load.Failed, load.Kinds())
			if drained && load.Failed > 0 || !drained && load.Failed == 0 {
				t.Errorf("%d of %d requests failed", load.Failed, load.Requests)
			}
			for _, h := range hosts {
				if id, err := h.kernel.Kernel(); err != nil || id.Release != "6.1.0-56-amd64" {
					t.Errorf("%s runs %s (%v)", h.name, id.Release, err)
				}
			}
		})
	}
}

// rebooting is a host with a service, which goes down with it when it reboots.
type rebooting struct {
	*killHost
	service *draintest.Service
}

func (b *killBench) rebooting(t *testing.T, balancer *draintest.Balancer, name string, drained bool) *rebooting {
	t.Helper()
	h := &rebooting{b.enrol(t, name), balancer.Serve(t, name, http.HandlerFunc(draintest.Answer))}
	if drained {
		config := fmt.Sprintf("name: %[2]s\nrotation:\n  haproxy:\n    - socket: %[1]s\n      servers: [web/%[2]s]\n", balancer.Socket(), name)
		check(t, os.WriteFile(filepath.Join(h.folder.Config, "agent.yaml"), []byte(config), 0o600))
	}
	ctx, cancel := context.WithCancel(context.Background())
	var life sync.WaitGroup
	life.Go(func() {
		for ctx.Err() == nil {
			h.boot(ctx, t)
		}
	})
	t.Cleanup(func() { cancel(); life.Wait() })
	return h
}

// boot is one boot of the host: its agent runs until it has the machine go down.
func (h *rebooting) boot(ctx context.Context, t *testing.T) {
	a, err := agent.New(agent.Options{Folder: h.folder, Kernel: h.kernel, Machine: h.kernel, Crash: h.kernel, Drivers: executor.Drivers{Boots: agenttest.Boots{Kernel: h.kernel}},
		Log: slog.New(slog.DiscardHandler), Limits: converge.Limits{Stall: 10 * time.Second, Proven: 500 * time.Millisecond},
		Timing: agent.Timing{Orders: time.Second, Beat: 500 * time.Millisecond, Look: 50 * time.Millisecond, Ack: time.Second}})
	if err != nil {
		t.Error(err)
		return
	}
	up, down := context.WithCancel(ctx)
	var run sync.WaitGroup
	run.Go(func() {
		if err := a.Run(up); err != nil {
			t.Error(err)
		}
	})
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for ctx.Err() == nil && h.kernel.Going(ctx) != wire.GoingReboot {
		<-tick.C
	}
	down()
	run.Wait()
	if ctx.Err() != nil {
		return
	}
	h.service.Die()
	boots := time.NewTimer(time.Second) // long enough for requests to miss it
	<-boots.C
	if err := h.kernel.Reboot(); err != nil {
		t.Error(err)
	}
	h.service.Start(t, http.HandlerFunc(draintest.Answer))
}
