// Package client is the agent's connection to the server: enrolment, orders, reports and
// downloads. It transports messages; the agent verifies them.
package client

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Options configure a Link. All but BundleCache, Silence and Usage are required.
type Options struct {
	State, BundleCache string        // the identity's folder; the address of an HTTP cache
	Orders, Beat, Ack  time.Duration // see agent.Timing
	Silence            time.Duration // likewise
	Uptime             func() (time.Duration, error)
	Log                *slog.Logger
	// Usage reads the host's resource counters.
	Usage func(uptime time.Duration) *wire.Usage
	// Fallback is that of wire.OrdersRequest.
	Fallback bool
}

// Link is the agent's line to the server: it asks for orders, delivers
// reports until they are acknowledged, beats, and renews the host's JWT.
type Link struct {
	o       Options
	log     *slog.Logger
	web     *web
	cache   *web                   // of bundles, nil for none
	Orders  chan Received          // size 1: only the newest counts
	Lists   chan []byte            // files that their publishers signed, not verified yet
	nudged  chan struct{}          // size 1: a signal
	changed chan struct{}          // size 1: a signal
	refused chan struct{}          // size 1: the server turned our JWT down
	left    chan struct{}          // size 1: the server knows that the machine goes down
	listed  map[bundle.Digest]bool // publishers' lists that were fetched; askLoop's

	// keysChanged is set when the host trusts other publishers, whose lists it may have turned down.
	keysChanged atomic.Bool

	relocated chan struct{}           // size 1: the servers have new addresses
	session   atomic.Pointer[session] // nil while there is no connection
	contact   contactLog

	meter   meter
	pace    pace
	storing sync.Mutex // held while the identity is changed

	mu     sync.Mutex // guards what follows
	id     Identity
	latest *wire.Report
	acked  map[string]bool // ids of refusals the server has
	seq    uint64
	speaks int          // the protocol of the server that is connected, 0 before its first answer
	held   time.Time    // until when reports wait for that answer; see holdFor
	proof  *wire.Signed // to go with the next requests for orders
}

const maxAcked = 1000

// Received is an answer to a request for orders, and when the request left.
type Received struct {
	Orders wire.Orders
	Sent   time.Duration // CLOCK_BOOTTIME
	From   string        // address of the server, "" if a proxy hides it
}

// New returns the link of a host that has joined. Run connects it.
func New(o Options, id Identity) (_ *Link, err error) {
	if id.keys, err = loadServerKeys(o.State, id); err != nil {
		return nil, err
	}
	if err := id.keys.damaged; err != nil {
		o.Log.Error("this host accepts no orders", "err", err)
	}
	if _, err := pinnedTLS(id); err != nil {
		return nil, err
	}
	cache, err := newCache(o.BundleCache)
	if err != nil {
		return nil, err
	}
	contact := LoadContact(o.State, id)
	l := &Link{
		o: o, log: o.Log, id: id, cache: cache, relocated: make(chan struct{}, 1),
		contact: contactLog{changed: make(chan struct{}, 1), contact: contact, preferred: contact.Route},
		Orders:  make(chan Received, 1), Lists: make(chan []byte), nudged: make(chan struct{}, 1), changed: make(chan struct{}, 1), refused: make(chan struct{}, 1), left: make(chan struct{}, 1),
		acked: map[string]bool{}, listed: map[bundle.Digest]bool{}, pace: pace{orders: time.Now()}, meter: meter{read: o.Usage},
	}
	l.web = &web{
		routes: func() []route { return l.contact.prefer(l.httpsRoutes()) },
		pinned: func() (*tls.Config, error) { return pinnedTLS(l.identity()) },
	}
	return l, nil
}

// Run keeps the line up until ctx ends.
func (l *Link) Run(ctx context.Context) {
	defer l.web.close()
	var children sync.WaitGroup
	children.Go(func() { l.connectLoop(ctx) })
	children.Go(func() { l.askLoop(ctx) })
	children.Go(func() { l.reportLoop(ctx) })
	children.Go(func() { l.renewLoop(ctx) })
	children.Go(func() { l.searchLoop(ctx) })
	children.Go(func() { l.contact.run(ctx, l.o.State, l.log) })
	children.Wait()
}

// askLoop requests orders on connect, on a nudge and on a slow timer.
func (l *Link) askLoop(ctx context.Context) {
	for next := l.o.Orders; ; next = l.ask(ctx) {
		if wait.For(ctx, l.nudged, next); ctx.Err() != nil {
			return
		}
	}
}

// ask requests orders once and returns when to ask again.
func (l *Link) ask(ctx context.Context) time.Duration {
	s := l.session.Load()
	if s == nil {
		return l.o.Orders // a new connection nudges
	}
	sent, err := l.o.Uptime() // before the request leaves: a permit's time counts from here
	if err == nil {
		var o wire.Orders
		if err = l.request(ctx, s.nc, wire.OrdersSubject(l.identity().Host), l.showing(l.meter.reading(sent)), &o); err == nil {
			l.meter.answered(o.Measure, l.uptimeOr(sent))
			l.learnKeys(o.Successions)
			l.release(o)
			l.noteOrders(o.Desired)
			l.hand(Received{o, sent, s.peer})
			l.pace.told(o.Spread)
			wait.Signal(s.ordered)
			l.learnServers(o.Servers)
			if o.Crowded && s.route.ca == "" && l.pace.moves(time.Now()) { // a reverse proxy balances its own clients
				s.end(errCrowded)
			}
			l.fetchLists(ctx, o.Lists)
			return l.meter.wait(l.nextAsk(o), l.uptimeOr(sent))
		}
	}
	if s.ctx.Err() == nil { // otherwise connectLoop has the cause
		l.contact.failed(fmt.Errorf("%s: request orders: %w", s.route, err))
	}
	if later, ok := errors.AsType[laterError](err); ok {
		return later.spread()
	}
	if ctx.Err() == nil {
		l.log.Warn("cannot fetch orders from the server; retrying", "err", err)
	}
	return min(l.o.Orders, l.o.Ack)
}

// uptimeOr returns the uptime, or an earlier one if the clock cannot be read.
func (l *Link) uptimeOr(earlier time.Duration) time.Duration {
	now, err := l.o.Uptime()
	if err != nil {
		return earlier
	}
	return now
}

// laterError is the answer of a server that has no time now: when to ask again.
type laterError time.Duration

func (e laterError) Error() string {
	return "the server is busy and asked to retry in " + humanize.Rounded(time.Duration(e))
}

// spread keeps thousands of hosts from asking again in one instant.
func (e laterError) spread() time.Duration {
	return time.Duration(e) + rand.N(max(time.Duration(e), 1))
}

// longestLater bounds what a server may ask for: a host must not be kept waiting for ever.
const longestLater = time.Minute

// Show sets what goes with requests for orders, and asks at once if that is new.
func (l *Link) Show(proof *wire.Signed) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if proof != nil && proof != l.proof {
		wait.Signal(l.nudged)
	}
	l.proof = proof
}

func (l *Link) showing(usage *wire.Usage) []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.proof == nil && usage == nil && !l.o.Fallback {
		return nil
	}
	body, err := json.Marshal(wire.For(l.speaks, wire.OrdersRequest{Accepted: l.proof, Usage: usage, Fallback: l.o.Fallback}))
	if err != nil {
		l.log.Error("cannot encode the last accepted order for the server", "err", err)
	}
	return body
}

// fetchLists gets the publishers' lists that this process has not had yet.
func (l *Link) fetchLists(ctx context.Context, digests []bundle.Digest) {
	if l.keysChanged.Swap(false) {
		clear(l.listed)
	}
	for _, d := range digests[:min(len(digests), wire.MaxLists)] {
		if d.Validate() != nil || l.listed[d] {
			continue
		}
		file, err := l.web.list(ctx, d)
		if err != nil {
			l.log.Warn("cannot download the publisher's withdrawal list", "list", d.Short(), "err", err)
			continue
		}
		if len(l.listed) > maxAcked {
			clear(l.listed)
		}
		l.listed[d] = true
		select {
		case l.Lists <- file:
		case <-ctx.Done():
		}
	}
}

// nextAsk is early enough to renew a permit before it lapses. The permit is
// not verified here; a false one makes the host ask a little more often.
func (l *Link) nextAsk(o wire.Orders) time.Duration {
	var p wire.Permit
	if o.Permit == nil || wire.Decode(o.Permit.Payload, &p) != nil {
		return l.o.Orders
	}
	return min(l.o.Orders, max(p.TTL/2, time.Second))
}

func (l *Link) hand(got Received) {
	select {
	case <-l.Orders: // an older one that nobody took
	default:
	}
	l.Orders <- got
}

func (l *Link) request(ctx context.Context, nc *nats.Conn, subject string, body []byte, out any) error {
	ctx, cancel := context.WithTimeout(ctx, l.o.Ack)
	defer cancel()
	header := saying()
	header.Set(wire.HeaderOrderKey, bundle.KeyID(l.OrderKey()))
	m, err := nc.RequestMsgWithContext(ctx, &nats.Msg{Subject: subject, Header: header, Data: body})
	if err != nil {
		return err
	}
	l.noteUnknown(m.Header)
	if after, err := time.ParseDuration(m.Header.Get(wire.HeaderLater)); err == nil {
		return laterError(min(max(after, 0), longestLater))
	}
	l.learn(wire.Speaks(m.Header.Get(wire.HeaderProtocol)))
	if out == nil {
		return nil
	}
	return wire.Decode(m.Data, out)
}

// saying is the header of each message to the server.
func saying() nats.Header { return nats.Header{wire.HeaderProtocol: {strconv.Itoa(wire.Protocol)}} }

// Report takes the newest state of the host and sends it if anything that
// matters has changed.
func (l *Link) Report(r, head wire.Report) {
	r.Version, r.Host, r.Agent, r.Name = head.Version, head.Host, head.Agent, head.Name
	r.Labels, r.Refusals = head.Labels, append([]wire.Refusal(nil), head.Refusals...)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.latest != nil && same(*l.latest, r) {
		return
	}
	if old := l.latest; old != nil && old.PublisherKeys != nil && r.PublisherKeys != nil && !slices.Equal(old.PublisherKeys.Trusted, r.PublisherKeys.Trusted) {
		l.keysChanged.Store(true)
		wait.Signal(l.nudged)
	}
	if l.latest = &r; l.speaks > 0 {
		l.held = time.Time{}
	}
	wait.Signal(l.changed)
}

// lastWord is how long a machine that goes down waits for the server to hear of it.
const lastWord = 3 * time.Second

// Leave tells the server that the machine goes down, and waits until it knows.
func (l *Link) Leave(ctx context.Context, going wire.Going) {
	l.mu.Lock()
	last := l.latest
	l.mu.Unlock()
	if last == nil {
		return
	}
	r := *last
	r.Going = going
	l.Report(r, r)
	ctx, cancel := context.WithTimeout(ctx, lastWord)
	defer cancel()
	select {
	case <-l.left:
	case <-ctx.Done():
		l.log.Warn("the server did not acknowledge that this host is shutting down", "going", going)
	}
}

func same(a, b wire.Report) bool {
	a.UptimeS, b.UptimeS, a.Seq, b.Seq = 0, 0, 0, 0
	if b.Modules.Loaded == nil {
		a.Modules.Loaded = nil // the server has them now
	}
	if len(a.Refusals) == 0 && len(b.Refusals) == 0 {
		a.Refusals, b.Refusals = nil, nil
	}
	return reflect.DeepEqual(a, b)
}

// Told says whether the server has acknowledged a refusal.
func (l *Link) Told(id string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.acked[id]
}

// reportLoop delivers the newest report until it is acknowledged, and beats.
func (l *Link) reportLoop(ctx context.Context) {
	beat := time.NewTicker(l.o.Beat)
	defer beat.Stop()
	var pending *wire.Report
	retry := time.NewTimer(0)
	defer retry.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-beat.C:
			l.beat()
			continue
		case <-l.changed:
			pending = l.take()
			if d := l.holdFor(pending); d > 0 {
				retry.Reset(d)
				continue
			}
		case <-retry.C:
		}
		if s := l.session.Load(); pending != nil && s != nil {
			again := l.deliver(ctx, s.nc, *pending)
			if again == 0 {
				pending = nil
				continue
			}
			retry.Reset(again)
		}
	}
}

// take is the newest report with the next number. Numbers grow over agent
// restarts too, because they never fall behind the milliseconds since boot.
func (l *Link) take() *wire.Report {
	now, err := l.o.Uptime()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.latest == nil {
		return nil
	}
	r := *l.latest
	l.seq++
	if err == nil {
		l.seq = max(l.seq, uint64(now.Milliseconds()))
		r.UptimeS = now.Seconds() // an unchanged report may be weeks old
	}
	r.Seq = l.seq
	return &r
}

// deliver sends a report and returns when to do so again, 0 if the server has it.
func (l *Link) deliver(ctx context.Context, nc *nats.Conn, r wire.Report) time.Duration {
	speaks := l.Spoken()
	body, err := json.Marshal(wire.For(speaks, r))
	if err == nil {
		err = l.request(ctx, nc, wire.ReportSubject(r.Host), body, nil)
	}
	if later, ok := errors.AsType[laterError](err); ok {
		return later.spread()
	}
	if err != nil {
		if ctx.Err() == nil {
			l.log.Warn("the server did not acknowledge the report; retrying", "err", err)
		}
		return time.Second + rand.N(time.Second)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.acked) > maxAcked {
		clear(l.acked) // what comes up again is told again; the server audits it once
	}
	for _, refusal := range r.Refusals {
		l.acked[refusal.ID] = true
	}
	if r.Going != "" && l.speaks == speaks { // else it is told again, and more
		wait.Signal(l.left)
	}
	return 0
}

func (l *Link) beat() {
	l.mu.Lock()
	r, seq, speaks := l.latest, l.seq, l.speaks
	l.mu.Unlock()
	s := l.session.Load()
	if r == nil || s == nil {
		return
	}
	body, err := json.Marshal(wire.For(speaks, wire.Beat{Version: wire.Version, Boot: r.Boot, Generation: r.Generation, Seq: seq}))
	if err == nil {
		err = s.nc.Publish(wire.BeatSubject(r.Host), body)
	}
	if err != nil {
		l.log.Debug("cannot send heartbeat", "err", err)
	}
}

func (l *Link) identity() Identity {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.id
}
