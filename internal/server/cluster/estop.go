package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/dedup"
	"github.com/afloat-project/afloat/internal/base/durable"
	"github.com/afloat-project/afloat/internal/base/task"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/store"
)

// EmergencyStop is the one stop for everything. It works while the store hangs and the
// event loop with it: what it needs is here, and in a file of its own.
type EmergencyStop struct {
	dir *os.Root
	// cluster keeps the state for the other servers, nil where there are none.
	cluster *store.Store

	mu      sync.Mutex // guards what follows
	state   stopFile
	running context.Context // ends when everything is stopped
	end     context.CancelFunc
	told    map[fleet.HostID]toldHost
	orders  dedup.Recent[wire.Desired]
	asked   map[fleet.HostID]request // those that arrived since the last stop or resume
	unsaved bool
	untold  bool            // see news
	noted   map[string]bool // keys of all that was in Unaudited

	disk sync.Mutex // held while the file is written
}

// toldHost is a host by name, and what it was told last.
type toldHost struct {
	name string
	// desired is nil until it asks. Hosts share it, so it has no Host, Generation and Nonce.
	desired    *wire.Desired
	generation uint64
	nonce      string
}

// request is how far a host's request for orders has come.
type request uint8

const (
	waiting request = iota + 1
	answered
)

// stopFile is what is kept of it beside the store.
type stopFile struct {
	plan.Brake
	// Freed is when a stop was lifted last.
	Freed time.Time `json:"freed,omitzero"`
	// Unaudited are the stops and resumes that the audit trail has yet to take.
	Unaudited []audit.Entry `json:"unaudited,omitempty"`
}

const (
	FileName = "stop.json"
	// spareName holds the room that the file takes when the disk is full.
	spareName = "stop.spare"
	spareSize = 64 << 10
	maxReason = 500
)

// Open reads whether everything is stopped. A file that cannot be read
// stops everything: nobody can say that it was not so.
func Open(dir *os.Root) *EmergencyStop {
	b := &EmergencyStop{dir: dir, told: map[fleet.HostID]toldHost{}, asked: map[fleet.HostID]request{}, noted: map[string]bool{}}
	b.running, b.end = context.WithCancel(context.Background())
	b.spare()
	data, err := dir.ReadFile(FileName)
	if errors.Is(err, fs.ErrNotExist) {
		return b
	}
	if err == nil {
		err = json.Unmarshal(data, &b.state)
	}
	if err != nil {
		b.state.Stop = &plan.Stop{By: "the server", At: time.Now().UTC(), Reason: "cannot read " + FileName + ": " + err.Error()}
	}
	for _, e := range b.state.Unaudited {
		b.noted[e.Key] = true
	}
	if b.state.Stop != nil {
		b.end()
	}
	return b
}

// Stopped returns the stop that is in force, or nil.
func (b *EmergencyStop) Stopped() *plan.Stop {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.state.Stop
}

// Freed is when a stop was lifted last.
func (b *EmergencyStop) Freed() time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.state.Freed
}

// While returns a context that ends when everything is stopped.
func (b *EmergencyStop) While() context.Context {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.running
}

// State is what other shards are told of it.
func (b *EmergencyStop) State() plan.Brake {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.state.Brake
}

// Set stops everything, or with nil lifts that here and in the other shards, for the time being in memory.
func (b *EmergencyStop) Set(stop *plan.Stop, others []plan.Entry, who audit.Actor, reason string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if stop != nil {
		others = nil
	}
	next := b.state.Lift(others) // a second stop takes the place of the first, which a resume under way may name
	next.Stop = stop
	b.change(next, who, reason)
}

// Follow does as the other shards have done, and says whether that was anything.
func (b *EmergencyStop) Follow(others []plan.Entry) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	next, by := b.state.Follow(others)
	if by != "" {
		b.change(next, audit.ServerActor(), fmt.Sprintf("following shard %s: %s", by, cmp.Or(next.Stop.String(), "the emergency stop was lifted")))
	}
	return by != ""
}

// change wants mu held, as do turn and toAudit.
func (b *EmergencyStop) change(next plan.Brake, who audit.Actor, reason string) {
	now, what := time.Now().UTC(), "fleet.stop"
	if b.state.Brake = next; next.Stop == nil {
		b.state.Freed, what = now, "fleet.resume"
	}
	b.turn(next.Stop != nil)
	b.toAudit(audit.Entry{Who: who, What: what, Target: "all", When: now, Outcome: audit.Done, Reason: reason,
		Key: what + "/" + now.Format(time.RFC3339Nano)})
}

func (b *EmergencyStop) turn(stopped bool) {
	b.unsaved = true
	clear(b.asked)
	if b.end(); !stopped {
		b.running, b.end = context.WithCancel(context.Background())
	}
}

func (b *EmergencyStop) toAudit(e audit.Entry) {
	if !b.noted[e.Key] {
		b.noted[e.Key], b.state.Unaudited = true, append(b.state.Unaudited, e)
	}
}

// save makes the state last.
func (b *EmergencyStop) save() error { return errors.Join(b.SaveHere(), b.share(context.Background())) }

// SaveHere writes the state to this server's file.
func (b *EmergencyStop) SaveHere() error {
	b.disk.Lock()
	defer b.disk.Unlock()
	b.mu.Lock()
	data, err := json.Marshal(b.state)
	b.unsaved = false
	b.mu.Unlock()
	if err == nil {
		err = b.write(data)
	}
	if err != nil {
		b.mu.Lock()
		b.unsaved = true
		b.mu.Unlock()
		return fmt.Errorf("write %s: %w", FileName, err)
	}
	return nil
}

// write gives the room kept for it to a file that has none, and keeps some again.
func (b *EmergencyStop) write(data []byte) error {
	err := durable.WriteIn(b.dir, FileName, data, 0o600)
	if errors.Is(err, syscall.ENOSPC) && b.dir.Remove(spareName) == nil {
		err = durable.WriteIn(b.dir, FileName, data, 0o600)
	}
	if err == nil {
		b.spare()
	}
	return err
}

// spare keeps room on the disk, if there is any.
func (b *EmergencyStop) spare() {
	if _, err := b.dir.Stat(spareName); err == nil {
		return
	}
	if durable.WriteIn(b.dir, spareName, make([]byte, spareSize), 0o600) != nil { // then a stop waits for room
		_ = b.dir.Remove(spareName + ".tmp") // it may not be there
	}
}

// Arrived notes a request for orders before it is queued. Only a request that arrives after a stop or resume
// shows that the host has heard of it: the host may have given up on one that waited for a hung event loop.
func (b *EmergencyStop) Arrived(id fleet.HostID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.asked[id] != answered {
		b.asked[id] = waiting
	}
}

// noteAnswer needs mu to be held.
func (b *EmergencyStop) noteAnswer(id fleet.HostID) {
	if b.asked[id] == waiting {
		b.asked[id] = answered
	}
}

// Note keeps what a host is told.
func (b *EmergencyStop) Note(name string, d wire.Desired) {
	b.mu.Lock()
	defer b.mu.Unlock()
	common := d
	common.Host, common.Generation, common.Nonce = "", 0, ""
	shared := b.orders.Share(common, func(x, y *wire.Desired) bool { return x.Rollout == y.Rollout && reflect.DeepEqual(x, y) })
	b.told[d.Host] = toldHost{name, shared, d.Generation, d.Nonce}
	b.noteAnswer(d.Host)
}

// Expect notes a host that has yet to ask this server: a stop is not to pass it over in silence.
func (b *EmergencyStop) Expect(id fleet.HostID, name string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.told[id] = toldHost{name: name}
}

// Forget drops a host that was revoked.
func (b *EmergencyStop) Forget(id fleet.HostID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.told, id)
	delete(b.asked, id)
}

// Halted is what a host is told while everything is stopped: what it was told
// before, and only to observe, which an agent of any age obeys.
func (b *EmergencyStop) Halted(id fleet.HostID) (wire.Desired, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	last, halted := b.told[id].desired, wire.Desired{}
	if last != nil {
		b.noteAnswer(id)
		halted = *last
		halted.Host, halted.Generation, halted.Nonce = id, b.told[id].generation, b.told[id].nonce
	}
	halted.Mode = fleet.ModeObserve
	return halted, last != nil
}

// behind are the hosts that have not asked since the last stop or resume.
func (b *EmergencyStop) behind() (ids []fleet.HostID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for id := range b.told {
		if b.asked[id] != answered {
			ids = append(ids, id)
		}
	}
	return ids
}

const (
	// HaltWithin is how soon after a stop every host that can be reached does
	// nothing new.
	HaltWithin = 5 * time.Second
	// WakeOver is the time over which hosts are woken, so that ten thousand do
	// not ask in one instant, in wakeSteps portions.
	WakeOver  = 2 * time.Second
	wakeSteps = 100
	// fewHosts are woken at once.
	fewHosts = 50
)

// publisher is the part of a NATS connection that wakes hosts.
type publisher interface {
	Publish(subject string, data []byte) error
}

// wake nudges all hosts, and those again that have not asked since, until all
// have or there is no more time.
func (b *EmergencyStop) wake(ctx context.Context, hosts publisher) (h api.StopResult) {
	ctx, cancel := context.WithTimeout(ctx, HaltWithin)
	defer cancel()
	for left := b.behind(); len(left) > 0 && ctx.Err() == nil; left = b.behind() {
		nudgeSlowly(ctx, hosts, left)
		for n := 0; n < wakeSteps/4 && len(b.behind()) > 0 && task.Sleep(ctx, WakeOver/wakeSteps); n++ {
		}
	}
	return b.result()
}

// maxSilent is how many hosts that a stop did not reach are named.
const maxSilent = 10

// result counts all hosts that have asked since the last stop or resume, also those that needed no nudge.
func (b *EmergencyStop) result() api.StopResult {
	b.mu.Lock()
	defer b.mu.Unlock()
	var silent []string
	for id, host := range b.told {
		if b.asked[id] != answered {
			silent = append(silent, host.name)
		}
	}
	slices.Sort(silent)
	return api.StopResult{Told: len(b.told) - len(silent), Of: len(b.told), Silent: silent[:min(len(silent), maxSilent)]}
}

// nudgeSlowly wakes hosts over WakeOver, a few at once.
func nudgeSlowly(ctx context.Context, hosts publisher, ids []fleet.HostID) {
	portion := max(fewHosts, len(ids)/wakeSteps+1)
	for ids := range slices.Chunk(ids, portion) {
		for _, id := range ids {
			_ = hosts.Publish(wire.NudgeSubject(id), nil) // the next round tries again
		}
		if !task.Sleep(ctx, WakeOver/wakeSteps) {
			return
		}
	}
}

// NewStop keeps the reason of the stop before it, if there is one, unless it has its own.
func NewStop(who audit.Actor, reason string, before *plan.Stop) *plan.Stop {
	reason = cmp.Or(strings.TrimSpace(wire.Plain(reason, maxReason)), cmp.Or(before, &plan.Stop{}).Reason, command.NoReason)
	return &plan.Stop{By: who.Name, At: time.Now().UTC(), Reason: reason}
}

// Broadcast tells the hosts how the brake stands, and makes that last meanwhile: a disk
// that hangs must keep nobody from stopping.
func (b *EmergencyStop) Broadcast(ctx context.Context, hosts *nats.Conn) api.StopResult {
	saved := make(chan error, 1) // it may come when nobody waits any more
	go func() { saved <- b.save() }()
	h := b.wake(context.WithoutCancel(ctx), hosts) // whoever asked may be gone: it counts all the same
	select {
	case err := <-saved:
		if err != nil {
			h.Unsaved = err.Error()
		}
	case <-time.After(time.Second):
		h.Unsaved = "the disk is not responding"
	}
	if h.Unsaved != "" && b.cluster != nil {
		h.Unshared, h.Unsaved = true, "the write to the NATS cluster or the disk failed"
	}
	return h
}

// Run brings stops and resumes into the audit trail as soon as that
// takes them, and into their file if the disk would not have them at first. It
// runs until ctx ends.
func (b *EmergencyStop) Run(ctx context.Context, hosts *nats.Conn, record func(context.Context, audit.Entry) error, log *slog.Logger) {
	for range wait.Ticks(ctx, time.Second) {
		if b.share(ctx) == nil && b.news() { // the lease tells of a cluster that does not answer
			b.Broadcast(ctx, hosts)
		}
		for b.oldest() != nil && ctx.Err() == nil {
			if err := record(ctx, *b.oldest()); err != nil {
				log.Error("cannot add the emergency stop to the audit log; retrying", "err", err)
				break
			}
			b.audited()
		}
		if b.toSave() {
			if err := b.save(); err != nil {
				log.Error("cannot save the emergency stop state; retrying", "err", err)
			}
		}
	}
}

// oldest is the first entry that the audit trail has yet to take, nil for none.
func (b *EmergencyStop) oldest() *audit.Entry {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.state.Unaudited) == 0 {
		return nil
	}
	e := b.state.Unaudited[0]
	return &e
}

func (b *EmergencyStop) audited() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.state.Unaudited, b.unsaved = b.state.Unaudited[1:], true
}

func (b *EmergencyStop) toSave() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.unsaved
}
