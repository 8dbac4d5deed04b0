package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/nats-io/nkeys"

	"github.com/afloat-project/afloat/internal/base/clock"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/base/version"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/sim"
)

const (
	day  = 24 * time.Hour
	week = 7 * day
	// forever is longer than any script may run.
	forever = 3650 * day
	// baseVersion is that of a package that was never updated.
	baseVersion = "1.0"
	// baseKernel is the release that a new host runs.
	baseKernel = "6.1.55"
)

var (
	start    = time.Date(2025, 11, 3, 8, 0, 0, 0, time.UTC) // a Monday
	admin    = audit.Actor{Kind: audit.ActorOperator, Name: "admin", Role: "admin"}
	platform = packages.Platform{OS: "debian", Release: "12", Arch: "amd64"}
)

// world is a server and its simulated hosts. It carries their messages, and moves the clock.
type world struct {
	dir        string
	server     *instance // nil while it is down
	agents     *sim.Agents
	repository sim.Repository
	hosts      []*host // in the order of agents
	lone       loneHosts
	sweeps     bool      // ended pauses are removed at each step
	metered    bool      // error budgets are measured at each step
	auditor    *auditor  // nil unless the script checks invariants
	comparer   *comparer // nil unless the script compares surfaces
	cves       []kernelCVE
	kernels    []string   // the releases so far, oldest first
	feed       *publisher // nil unless the script has a feed
	// replacing has the replacements under way, by request.
	replacing map[string]replacement
	// alone is the server's limit for one operator.
	alone policy.Amount
	// alertmanager is nil unless the script has one.
	alertmanager *alertmanager
	prometheus   prometheus // its Server is nil unless the script has one
	inboxes      []*inbox
	// advisorySources are the server's setting, and lastToken is that of the last join.
	advisorySources []string
	lastToken       wire.Token
	// large makes the server decide on copies.
	large bool
	// livePatches has for each bundle how many of the first CVEs it fixes.
	livePatches   map[bundle.Digest]int
	credentials   map[fleet.HostID]*credentials
	backup        *savedBackup    // nil before the script's first
	contacts      *contactAuditor // nil unless the script checks contact
	sharedDefects []*sharedDefect
	// neverRenew keeps hosts from proving their keys, and hideItem removes an item from the status. Only tests set them.
	neverRenew bool
	hideItem   reason.Code
	// distort changes a surface's output before it is compared. Only tests set it.
	distort func(source, string) string
	// tamper changes each report on its way. Only tests set it.
	tamper func(*host, *wire.Report)

	elapsed       atomic.Int64 // since start; the server's goroutines read it
	serverStarted time.Time
	active        time.Time // when something was last reported or decided
	due           time.Time // when the server next needs a step
}

type host struct {
	id     fleet.HostID
	name   string
	labels fleet.Labels
	// ephemeral is for how long the host may be offline before the server removes it, or 0.
	ephemeral time.Duration
	removed   bool      // by the server or an operator
	seen      time.Time // when it was last connected
	orders    sim.Orders
	ordered   time.Time // when they last changed
	// destroyed is set once the provider has taken the machine away.
	destroyed bool
	// measured is the state from which reboots, restarts and drains are counted.
	measured sim.HostState
	// connected is set from a host's first report until it or the server goes down.
	connected bool
	// ahead is set while the server takes the host's future heartbeats as given.
	ahead bool
	// claims are added to each of its reports.
	claims map[string]bool
	contact
}

func newWorld(ctx context.Context) (*world, error) {
	dir, err := stateDir()
	if err != nil {
		return nil, err
	}
	// The release is a plain upstream version, so that CVE data can tell which fixes the kernel has.
	group := sim.Group{Kernel: baseKernel, Image: "image-1", Times: sim.Times{Drain: "10s", Boot: "50s", Kexec: "20s", SoftReboot: "5s", Act: "10s", Verify: "8s"}}
	w := &world{dir: dir, agents: sim.NewAgents(sim.Fleet{Groups: []sim.Group{group}}, nil, start),
		repository: sim.Repository{Platform: platform, Format: packages.Deb, Kernel: baseKernel}, active: start, livePatches: map[bundle.Digest]int{},
		kernels: []string{baseKernel}, replacing: map[string]replacement{}, credentials: map[fleet.HostID]*credentials{}}
	w.agents.ModelParts()
	if err := w.startServer(ctx); err != nil {
		return nil, errors.Join(err, w.close())
	}
	return w, nil
}

func (w *world) startServer(ctx context.Context) (err error) {
	w.serverStarted = w.now()
	up := func() time.Duration { return time.Duration(w.elapsed.Load()) }
	if w.server, err = startServer(ctx, w.dir, &clock.Clock{Boot: "scenario", Wall: w.now, Up: up}, w.alertmanager, &w.prometheus, w.alone, w.advisorySources); err != nil {
		return err
	}
	return w.step(ctx, w.now())
}

func (w *world) close() (err error) {
	w.lone.close()
	if w.server != nil {
		err = w.server.stop()
	}
	if w.prometheus.Server != nil {
		w.prometheus.Close()
	}
	if w.alertmanager != nil {
		w.alertmanager.Close()
	}
	return errors.Join(err, os.RemoveAll(w.dir))
}

func (w *world) now() time.Time { return start.Add(time.Duration(w.elapsed.Load())) }

func (w *world) setClock(t time.Time) { w.elapsed.Store(int64(t.Sub(start))) }

// join enrols hosts with one token.
func (w *world) join(ctx context.Context, names []string, o enrol.TokenOptions) error {
	o.TTL, o.Uses, o.Mode = day, len(names), fleet.ModeAct
	token, _, err := w.server.NewToken(ctx, admin, o)
	if err != nil {
		return err
	}
	w.lastToken = token
	for _, name := range names {
		// A host's ID starts with its millisecond. Distinct ones keep the hosts in the order of their numbers.
		w.setClock(w.now().Add(time.Millisecond))
		id, err := w.redeem(ctx, token, name)
		if err != nil {
			return fmt.Errorf("join %s: %w", name, err)
		}
		labels := fleet.Labels{"name": name}
		maps.Copy(labels, o.Labels)
		w.addHost(&host{id: id, name: name, labels: labels, ephemeral: o.Ephemeral})
	}
	return w.step(ctx, w.now())
}

// addHost boots a host that has enrolled, and returns its index.
func (w *world) addHost(h *host) int {
	i := w.agents.Add(h.id, h.labels)
	w.agents.UseRepository(i, h.name, &w.repository)
	h.seen, h.measured = w.now(), w.agents.State(i)
	w.hosts = append(w.hosts, h)
	return i
}

func (w *world) redeem(ctx context.Context, token wire.Token, name string) (fleet.HostID, error) {
	pair, err := nkeys.CreateUser()
	if err != nil {
		return "", err
	}
	req := wire.JoinRequest{Version: wire.Version, TokenID: token.ID, Secret: token.Secret, Name: name}
	if req.NKey, err = pair.PublicKey(); err != nil {
		return "", err
	}
	if req.Sig, err = pair.Sign(wire.JoinBytes(token.ID, token.Secret, req.NKey)); err != nil {
		return "", err
	}
	reply, err := w.server.Join(ctx, req, loopback)
	w.credentials[reply.Host] = &credentials{pair: pair, enrollment: reply.Enrollment, issued: w.now()}
	return reply.Host, err
}

// restart stops the server, and starts it again after a time. Hosts go on with the orders that they have.
func (w *world) restart(ctx context.Context, down time.Duration) error {
	return w.restartAfter(ctx, down, func() error { return nil })
}

// restartAfter is restart with something to do before the start.
func (w *world) restartAfter(ctx context.Context, down time.Duration, prepare func() error) error {
	if err := w.server.SaveSimulated(ctx); err != nil {
		return err
	}
	err := w.server.stop()
	if w.server = nil; err != nil {
		return err
	}
	for i, h := range w.hosts {
		if h.connected, h.ahead = false, false; h.orders.Permit {
			h.orders.Permit = false
			w.agents.Order(i, h.orders)
		}
	}
	w.setClock(w.now().Add(down))
	if err := w.agents.Run(w.now(), func(int, wire.Report) {}); err != nil {
		return err
	}
	w.agents.ServerRestarted()
	for i := range w.hosts {
		w.agents.Resend(i)
	}
	if err := prepare(); err != nil {
		return err
	}
	if err := w.startServer(ctx); err != nil {
		return err
	}
	return w.step(ctx, w.now().Add(time.Second)) // the hosts connect again
}

// waitUntil lets time pass. Like the real server, it decides at whole seconds, but only at those at
// which a host has reported or something is due.
func (w *world) waitUntil(ctx context.Context, end time.Time) error {
	for w.now().Before(end) {
		news := w.agents.RunToNews(earlier(w.due, end))
		if err := w.step(ctx, earlier(news.Add(time.Second-1).Truncate(time.Second), end)); err != nil {
			return err
		}
		if err := errors.Join(w.renewFeed(ctx), w.deliverNotifications(ctx)); err != nil {
			return err
		}
		if w.contacts != nil && w.now().Truncate(time.Hour).Equal(w.now()) {
			if err := w.contacts.look(ctx); err != nil {
				return err
			}
		}
		if w.auditor != nil && w.now().Truncate(time.Hour).Equal(w.now()) {
			if err := w.auditor.look(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// step moves the clock, delivers the hosts' reports, lets the server decide, and delivers its orders.
func (w *world) step(ctx context.Context, to time.Time) error {
	if err := w.background(ctx, to); err != nil {
		return err
	}
	var failed error
	var due time.Time
	var polls bool
	decided, err := w.server.Step(ctx, func(l server.Link) {
		if w.setClock(to); w.auditor != nil {
			l.CheckRecords(w.agents.CheckRecord)
		}
		if w.large {
			l.DecideOnCopies()
		}
		failed = w.report(l)
	}, func(l server.Link) {
		if w.deliverOrders(l); w.auditor != nil {
			w.agents.CheckHosts(l.Engine())
		}
		due, polls = l.Due()
	})
	if decided {
		w.active = to
	}
	if w.comparer != nil {
		w.comparer.observe()
	}
	w.failClients()
	w.plan(due, polls || w.metered)
	return errors.Join(err, failed, w.page(ctx), w.provide(ctx), w.renew(ctx), w.playLoneHosts(ctx))
}

// background does the work that the server does every few seconds of real time, if any is due.
func (w *world) background(ctx context.Context, to time.Time) error {
	removes := w.sweeps || !to.Before(w.nextRemoval())
	if !w.metered && !removes {
		return nil
	}
	err := w.server.Pass(ctx, func(l server.Link) { w.setClock(to); w.beat(l) })
	if err == nil && removes {
		err = w.server.SweepHosts(ctx)
	}
	if err == nil && w.metered {
		err = w.server.MeasureErrorBudgets(ctx)
	}
	return err
}

// nextRemoval returns when the first short-lived host has been offline for too long.
func (w *world) nextRemoval() time.Time {
	at := start.Add(forever)
	for _, h := range w.hosts {
		if h.ephemeral > 0 && !h.connected && !h.removed {
			at = earlier(at, h.seen.Add(h.ephemeral+time.Second))
		}
	}
	return at
}

// plan sets the time of the next step. There is one at least every hour. What the server only finds
// by polling is looked at less often the longer nothing has happened.
func (w *world) plan(due time.Time, polls bool) {
	now := w.now()
	idle := now.Sub(w.active)
	w.due = now.Truncate(time.Hour).Add(time.Hour)
	if removal := w.nextRemoval(); removal.After(now) {
		w.due = earlier(w.due, removal)
	} else {
		polls = true
	}
	if polls {
		w.due = earlier(w.due, now.Add(max(command.Retry, idle)))
	}
	switch {
	case due.After(now):
		w.due = earlier(w.due, due)
	case !due.IsZero():
		w.due = earlier(w.due, now.Add(time.Second))
	}
}

func (w *world) beat(l server.Link) {
	for i, h := range w.hosts {
		w.noteEnrollment(l, i)
		if h.connected = h.connected && !h.removed; h.connected {
			h.seen = w.now()
			l.Alive(h.id)
		}
		w.speakForClone(l, h)
	}
}

func (w *world) report(l server.Link) error {
	w.beat(l)
	err := w.agents.Run(w.now(), func(i int, r wire.Report) {
		if h := w.hosts[i]; !h.removed && !h.cutOff {
			r.Name, r.Labels, r.Agent, r.Protocol = h.name, nil, version.Release, wire.Protocol
			r.Modules = wire.Modules{Digest: wire.DigestModules(nil), Namespaces: wire.NamespacesOn}
			h.addClaims(&r)
			if h.connected, h.seen, w.active = true, w.now(), w.now(); w.tamper != nil {
				w.tamper(h, &r)
			}
			if w.auditor != nil {
				w.auditor.observeHost(i)
			}
			h.last = r
			l.Report(r)
		}
	})
	for i, h := range w.hosts {
		h.connected = h.connected && w.agents.Online(i)
		if h.connected && !h.ahead {
			l.AliveUntil(h.id, start.Add(forever))
		} else if !h.connected && h.ahead {
			l.Pause(h.id)
		}
		h.ahead = h.connected
	}
	return err
}

// deliverOrders gives new orders to the hosts whose orders have changed.
func (w *world) deliverOrders(l server.Link) {
	for i, h := range w.hosts {
		if h.removed || h.cutOff {
			continue
		}
		d, set, permit, _ := l.Orders(h.id)
		h.epoch = max(h.epoch, d.Epoch)
		refresh, monitor := l.Refresh(h.id), monitorOf(l, h.id)
		was := &h.orders.Desired
		changed := d.Generation != was.Generation || d.Mode != was.Mode || d.Epoch != was.Epoch || !reflect.DeepEqual(d.Lift, was.Lift)
		if changed || permit != h.orders.Permit || refresh.ID != h.orders.Refresh.ID || !reflect.DeepEqual(monitor, h.orders.Monitor) {
			h.ordered = w.now()
			h.orders = sim.Orders{Desired: d, Packages: set, Permit: permit, Refresh: refresh, Monitor: monitor}
			w.agents.Order(i, h.orders)
		}
	}
}

// monitorOf returns what Orders.Monitor has for a host, or nil.
func monitorOf(l server.Link, id fleet.HostID) *wire.Monitor {
	checks, asked := l.Monitor(id)
	if !asked {
		return nil
	}
	return &wire.Monitor{Host: id, Checks: checks}
}

// operate runs an operator's requests, and then lets the server act on them. Meanwhile each
// connected host was last heard now.
func (w *world) operate(ctx context.Context, requests func() error) error {
	err := w.server.Pass(ctx, func(l server.Link) {
		for _, h := range w.hosts {
			if h.ahead {
				h.ahead = false
				l.Pause(h.id)
			}
		}
	})
	if err != nil {
		return err
	}
	if err := requests(); err != nil {
		return err
	}
	w.active = w.now()
	return w.step(ctx, w.now())
}
