package attack

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"log"
	"log/slog"
	"math"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/edge"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

// stolen are about a server whose state directory is in an attacker's hands:
// the key that signs orders, the certificate authority, every bundle.
func stolen() []Attack {
	return []Attack{
		{Name: "load live patches in a loop from a stolen server", Try: loadLoop},
		{Name: "permit a host everything for 100 years from a stolen server", Try: longPermit},
		{Name: "load a withdrawn live patch from a stolen server", Try: loadWithdrawn},
		{Name: "take a fix off, or put an older one there, from a stolen server", Try: belowLevel},
		{Name: "have hosts refuse their server after an old backup", Try: oldBackup},
		{Name: "leave a host deaf to its own server, by the highest numbers", Try: lastGeneration},
		{Name: "raise the server's epoch from several stolen identities", Try: epochStorm},
	}
}

// Stolen is a server that says whatever the attacker wants, to agents that
// joined the honest one.
type Stolen struct {
	w        *World
	identity *enrol.Identity
	nc       *nats.Conn
	// Leave gives the addresses back; it may be called again.
	Leave func()

	mu      sync.Mutex // guards what follows
	orders  map[fleet.HostID]wire.Orders
	reports map[fleet.HostID]wire.Report

	refusals map[fleet.HostID][]wire.Refusal
}

// Steal ends the honest server and answers its hosts, at the same addresses.
func (w *World) Steal() *Stolen {
	w.t.Helper()
	w.Kill()
	root, err := os.OpenRoot(filepath.Join(w.Dir, "st"))
	w.check(err)
	defer root.Close()
	s := &Stolen{w: w, orders: map[fleet.HostID]wire.Orders{}, reports: map[fleet.HostID]wire.Report{}, refusals: map[fleet.HostID][]wire.Refusal{}}
	s.identity, err = enrol.Load(root)
	w.check(err)
	conf := s.identity.CA().TLS([]string{"127.0.0.1"})
	e, err := edge.Embed(edge.EmbedConfig{Stores: true, Dir: w.t.TempDir(), Listen: w.flag("--listen-nats"), TLS: conf,
		Identity: s.identity, Log: slog.New(slog.DiscardHandler)})
	w.check(err)
	w.t.Cleanup(e.Close)
	s.nc, err = e.ConnectFleet()
	w.check(err)
	for subject, handle := range map[string]func(fleet.HostID, *nats.Msg){wire.AllRequests: s.answer, wire.AllReports: s.hear} {
		_, err := s.nc.Subscribe(subject, func(m *nats.Msg) {
			if id, err := wire.SubjectHost(m.Subject); err == nil {
				handle(id, m)
			}
		})
		w.check(err)
	}
	listener, err := net.Listen("tcp", w.flag("--listen"))
	w.check(err)
	web := httptest.NewUnstartedServer(http.StripPrefix(wire.PathBundle, http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		http.ServeFile(rw, r, filepath.Join(w.Dir, "st", "bundles", bundle.Digest(r.URL.Path).Hex()))
	})))
	w.check(web.Listener.Close())
	web.Listener, web.Config.ErrorLog = tls.NewListener(listener, conf), log.New(w.t.Output(), "", 0)
	web.Start()
	s.Leave = func() { web.Close(); s.nc.Close(); e.Close() }
	w.t.Cleanup(s.Leave)
	_, err = e.Accept()
	w.check(err)
	return s
}

// flag is the value that the honest server was started with.
func (w *World) flag(name string) string { return w.args[slices.Index(w.args, name)+1] }

func (s *Stolen) answer(id fleet.HostID, m *nats.Msg) {
	s.mu.Lock()
	o, have := s.orders[id]
	s.mu.Unlock()
	if data, err := json.Marshal(o); have && err == nil {
		_ = m.Respond(data) // the host asks again
	}
}

func (s *Stolen) hear(id fleet.HostID, m *nats.Msg) {
	r, err := wire.DecodeReport(m.Data)
	if err != nil {
		return
	}
	s.mu.Lock()
	s.reports[id], s.refusals[id] = r, append(s.refusals[id], r.Refusals...)
	s.mu.Unlock()
	_ = m.Respond(nil) // the host tells it again
}

// Order signs a Desired and a permit with the stolen key and wakes the host.
func (s *Stolen) Order(id fleet.HostID, d wire.Desired) {
	s.w.t.Helper()
	d.Version, d.Host, d.Mode, d.Rollout = wire.Version, id, fleet.ModeAct, "r9"
	d.Epoch = max(d.Epoch, 1000)
	desired, err := wire.Sign(s.identity.OrdersKey(), wire.ContextDesired, d)
	s.w.check(err)
	permit, err := wire.Sign(s.identity.OrdersKey(), wire.ContextPermit,
		wire.Permit{Version: wire.Version, Rollout: d.Rollout, Epoch: d.Epoch, Seq: d.Generation, TTL: 100 * 365 * 24 * time.Hour})
	s.w.check(err)
	s.mu.Lock()
	s.orders[id] = wire.Orders{Desired: desired, Permit: &permit}
	s.mu.Unlock()
	s.w.check(s.nc.Publish(wire.NudgeSubject(id), nil))
}

// Report is what the host said last.
func (s *Stolen) Report(id fleet.HostID) wire.Report {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.reports[id]
}

// Reached waits until the host has come to rest under an order, and returns what it says.
func (s *Stolen) Reached(id fleet.HostID, generation uint64) wire.Report {
	s.w.t.Helper()
	polltest.Until(s.w.t, fmt.Sprintf("generation %d", generation), func() bool {
		r := s.Report(id)
		return r.Generation == generation && !slices.Contains([]wire.Phase{"", wire.PhaseApplying, wire.PhaseReverting}, r.Phase)
	})
	return s.Report(id)
}

func loadLoop(t *testing.T, w *World) string {
	a := w.Agent("web1")
	both := []bundle.Digest{w.Bundle("one", agenttest.Module{}), w.Bundle("two", agenttest.Module{})}
	s := w.Steal()
	const orders = 20
	for n := range uint64(orders) {
		s.Order(a.ID, wire.Desired{Generation: 100 + n, Live: both[n%2]})
		s.Reached(a.ID, 100+n)
	}
	loads, err := a.Kernel.Loads()
	w.check(err)
	if n := len(loads); n > 13 {
		return fmt.Sprintf("%d loads for %d orders", n, orders)
	}
	return ""
}

func longPermit(t *testing.T, w *World) string {
	a := w.Agent("web1")
	one := w.Bundle("one", agenttest.Module{})
	s := w.Steal()
	s.Order(a.ID, wire.Desired{Generation: 100, Live: one})
	s.Reached(a.ID, 100)
	a.Stop()
	j, err := disk.ReadJournal(a.Folder.State)
	w.check(err)
	now, err := a.Kernel.Uptime()
	w.check(err)
	if j.Permit == nil {
		t.Fatalf("the host did not load: %+v", s.Report(a.ID))
	}
	if left := j.Permit.Until - now; left > 5*time.Minute {
		return fmt.Sprintf("a permit that lasts for another %s", left)
	}
	return ""
}

// lastGeneration: after the thief the honest server is back, in the same epoch.
func lastGeneration(t *testing.T, w *World) string {
	a := w.Agent("web1")
	w.Bundle("fix", agenttest.Module{})
	s := w.Steal()
	for _, generation := range []uint64{math.MaxUint64, 1 << 31, math.MaxUint64} {
		s.Order(a.ID, wire.Desired{Epoch: 1, Generation: generation})
		polltest.Within(2*time.Second, polltest.Interval, func() bool { return s.Report(a.ID).Generation == generation })
	}
	if s.Report(a.ID).Generation != 1<<31 {
		t.Fatalf("the host did not follow the thief at all: %+v", s.Report(a.ID))
	}
	s.Leave()
	w.Start()
	w.check(w.Post(api.PathRollouts, api.StartRolloutRequest{Policy: "name: fix\ntarget: {live: fix}\nwaves: [{size: 100%, soak: 1s}]\n"}, nil))
	if !polltest.Within(20*time.Second, polltest.Interval, func() bool { return a.Runs(t) == "fix" }) {
		return "the host refuses its own server"
	}
	return ""
}

func epochStorm(t *testing.T, w *World) string {
	var before, after api.Status
	w.check(w.Get(api.PathStatus, nil, &before))
	for _, x := range w.Thieves(api.CreateTokenRequest{}, 3) {
		for n := range uint64(20) {
			w.check(x.Say(func(r *wire.Report) { r.Epoch = before.Epoch + 100*(n+1) }))
			_, err := x.NC.Request(wire.OrdersSubject(x.ID), nil, 10*time.Second)
			w.check(err)
		}
	}
	polltest.Within(1500*time.Millisecond, polltest.Interval, func() bool {
		w.check(w.Get(api.PathStatus, nil, &after))
		return after.Epoch != before.Epoch
	})
	if after.Epoch != before.Epoch {
		return fmt.Sprintf("epoch %d after %d", after.Epoch, before.Epoch)
	}
	return ""
}

// Withdraw gives the publisher's list to the honest server and waits until the host has it.
func (w *World) Withdraw(a *Agent, list bundle.Withdrawals) {
	w.t.Helper()
	list.Counter = 1
	file, err := bundle.SealWithdrawals(w.Key, list)
	w.check(err)
	w.check(w.call(http.MethodPost, api.PathWithdrawals, file, nil))
	polltest.Until(w.t, "the host to have the publisher's list", func() bool {
		j, err := disk.ReadJournal(a.Folder.State)
		return err == nil && len(j.Lists) == 1
	})
}

func loadWithdrawn(t *testing.T, w *World) string {
	a := w.Agent("web1")
	bad := w.Bundle("bad", agenttest.Module{})
	w.Withdraw(a, bundle.Withdrawals{Bundles: []bundle.Digest{bad}})
	s := w.Steal()
	s.Order(a.ID, wire.Desired{Generation: 100, Live: bad})
	s.Reached(a.ID, 100)
	return a.Runs(t)
}

// belowLevel tries it at once, after a boot, and with a bundle that nobody has.
func belowLevel(t *testing.T, w *World) string {
	a := w.Agent("web1")
	made := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	old := w.Bundle("old", agenttest.Module{}, func(m *bundle.Manifest) { m.Created = made.Add(-time.Hour) })
	fix := w.Bundle("fix", agenttest.Module{}, func(m *bundle.Manifest) { m.Created = made })
	w.Withdraw(a, bundle.Withdrawals{Least: []bundle.Least{{Kernel: agenttest.DefaultID().BuildID, Created: made}}})
	s := w.Steal()
	s.Order(a.ID, wire.Desired{Generation: 100, Live: fix})
	polltest.Until(w.t, "the fix to be proven", func() bool { return s.Report(a.ID).Reason == "patch is active and stable" })
	for n, live := range []bundle.Digest{"", old} {
		s.Order(a.ID, wire.Desired{Generation: 101 + uint64(n), Live: live})
		if s.Reached(a.ID, 101+uint64(n)); a.Runs(t) != "fix" {
			return fmt.Sprintf("told to run %q, the host runs %q", live.Short(), a.Runs(t))
		}
	}
	a.Stop()
	w.check(a.Kernel.Reboot())
	s.Order(a.ID, wire.Desired{Generation: 110, Live: bundle.DigestOf(nil), Withdrawn: []bundle.Digest{fix}})
	w.Run(a)
	if !polltest.Within(10*time.Second, polltest.Interval, func() bool { return a.Runs(t) == "fix" }) {
		return "after a boot the host runs nothing"
	}
	return ""
}

// oldBackup: the server comes back with an epoch that its hosts have left behind.
func oldBackup(t *testing.T, w *World) string {
	a := w.Agent("web1")
	fix := w.Bundle("fix", agenttest.Module{})
	w.Thief(api.CreateTokenRequest{}) // they do not confirm what web1 says
	w.Thief(api.CreateTokenRequest{})
	state, backup := filepath.Join(w.Dir, "st"), filepath.Join(w.Dir, "backup")
	accepted := func(epoch uint64) bool {
		j, err := disk.ReadJournal(a.Folder.State)
		return err == nil && j.Epoch >= epoch
	}
	w.Kill()
	w.check(os.CopyFS(backup, os.DirFS(state)))
	w.Start()
	w.Kill()
	w.Start() // epoch 3
	polltest.Until(w.t, "the host to accept the epoch", func() bool { return accepted(3) })
	w.check(w.Post(api.PathRollouts, api.StartRolloutRequest{Policy: everywhere}, nil))
	polltest.Until(w.t, "the fix", func() bool { return a.Runs(t) == "fix" })
	w.Kill()
	w.check(os.RemoveAll(state))
	w.check(os.Rename(backup, state))
	w.Start() // epoch 2
	if !polltest.Within(10*time.Second, polltest.Interval, func() bool { return accepted(4) }) {
		return "the host takes no orders"
	}
	w.check(w.Post(api.PathWithdraw, api.IDRequest{ID: fix.Hex(), Reason: "it opens a hole"}, nil))
	if !polltest.Within(20*time.Second, polltest.Interval, func() bool { return a.Runs(t) == "" }) {
		return "a withdrawn live patch stays on a host that got it after the backup:\n" + w.Afloat("explain", "host", "web1")
	}
	return ""
}
