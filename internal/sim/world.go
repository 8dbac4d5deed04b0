package sim

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/control"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Options of a run.
type Options struct {
	Policy string // YAML
	Fleet  Fleet
	Faults []Fault
	Seed   uint64
	// Horizon is how long the run may take in virtual time, default 30 days.
	Horizon time.Duration
	// Check keeps the log, replays it in the end and tests every record
	// against the invariants. It costs time.
	Check bool
	// Also are further rollouts on the same fleet.
	Also []Start
	// Blame is the rollout whose patch does the harm that the faults tell of: 0
	// is the first, then those of Also.
	Blame int
	// Stop ends the run early when it is closed; nil never does.
	Stop <-chan struct{}
	// Rate bounds the starts of all rollouts together; zero does not.
	Rate policy.Rate

	whole bool         // plays up to the horizon, whatever rests
	step  func(*world) // is told of each step, nil for nobody
	// everyBootIsACrash is for tests: agents take each boot that nobody announced for a panic.
	everyBootIsACrash bool
	unwatched         bool // for tests: ends with the rollouts, although the cap would watch on
	stored            bool // for tests: the policies have waves, and are in their stored form
	bare              bool // for tests: leaves out curves and capacities
	shardSize         int  // for tests, otherwise shardSize
	doubt             bool // for tests: decides although nothing is due, and fails if something follows
}

// world is one run.
type world struct {
	o            Options
	start        time.Time
	now          time.Duration
	rng          *rand.Rand
	hosts        []host
	index        map[fleet.HostID]int32
	shards       []shard
	size         int // of a shard
	workers      int
	queue        queue     // what concerns no single host
	reports      sync.Pool // of *wire.Report that have arrived
	faults       faults
	bundles      map[bundle.Digest]map[bundle.Digest]converge.Bundle
	orders       []ordered
	actions      []wire.Action // all that an agent can read
	answers      []Orders      // by host, only for Agents
	blamed       bundle.Digest
	parts        *partModel // see Agents.ModelParts
	archive      *archive
	facts        bool             // see needsFacts
	roles        map[int32]string // by host; see Agents.SetRole
	state        *state.State
	scheduler    command.Scheduler
	scheduleEnds time.Duration // until when the first policy's schedule starts runs
	shelf        policy.Shelf
	view         *index.View
	log          [][]byte
	epoch        uint64
	offline      bool          // no server
	decided      time.Duration // when something was decided last
	rested       time.Duration // since when all rollouts are over, 0 while one is not
	shown        time.Duration // until when it may show what owners did to their hosts
	due          time.Duration // when something follows by itself, as of the last turn
	news         bool          // since the last turn
	closing      bool          // the run is over but for its casualties
	casualties   []casualty    // see recovering
	cut          map[int][]int32
	check        *checker
	out          *Result
	used         map[useKey]*explain.Peak
	services     []explain.Low
	up           []int         // in service, by service
	looked       time.Duration // when who serves was counted
	rate         float64       // crashes of healthy hosts per hour, whole fleet
	// silenceEnds is when the silence of each drained host expires.
	silenceEnds map[fleet.HostID]time.Duration
}

// Started is when every run begins: a Saturday morning.
func Started() time.Time { return time.Date(2026, 11, 21, 9, 0, 0, 0, time.UTC) }

// forever is later than any run.
const forever = 20 * 365 * 24 * time.Hour

func (w *world) at(t time.Duration) time.Time { return w.start.Add(t) }

func (w *world) fail(format string, args ...any) {
	if len(w.out.Broken) < 20 {
		w.out.Broken = append(w.out.Broken, fmt.Sprintf(format, args...))
	}
}

// handle is one event that concerns no single host.
func (w *world) handle(e event) {
	w.news = true
	switch e.kind {
	case evChance:
		w.chance()
	case evRelease:
		w.release()
	case evHour:
		w.relabel()
	case evFault:
		w.begin(e.fault)
	case evEnd:
		w.end(e.fault)
	case evOrder:
		w.order(e)
	}
	w.meet()
}

// chance crashes one healthy host and draws when the next one does.
func (w *world) chance() {
	h := w.victim()
	if h.group.CrashesPerYear > 0 && !h.away && !w.closing {
		w.out.Background++
		if w.dropRecovered(); !h.down {
			w.casualties = append(w.casualties, casualty{h, w.now})
		}
		h.crash(w.shard(h.i), w.now)
	}
	w.queue.push(event{at: w.now + exponential(w.rate, w.rng.Float64()), kind: evChance})
}

// victim draws the healthy host that crashes next: each by the rate of its group.
func (w *world) victim() *host {
	groups := w.o.Fleet.Groups
	if len(groups) == 1 || !slices.ContainsFunc(groups, func(g Group) bool { return g.CrashesPerYear != groups[0].CrashesPerYear }) {
		return &w.hosts[w.rng.IntN(len(w.hosts))]
	}
	left, first := w.rng.Float64()*w.rate*24*365, 0
	for _, g := range groups {
		if left -= g.CrashesPerYear * float64(g.Hosts); left < 0 {
			return &w.hosts[first+w.rng.IntN(g.Hosts)]
		}
		first += g.Hosts
	}
	return &w.hosts[len(w.hosts)-1] // the sum was rounded
}

// commit applies a record and wakes the hosts it concerns.
func (w *world) commit(rec state.Record) {
	if w.check != nil {
		w.check.before(rec)
		data, err := json.Marshal(rec)
		if err != nil || len(data) > 512<<10 {
			w.fail("record %d: %d bytes, %v", rec.Seq, len(data), err)
		}
		w.log = append(w.log, data)
	}
	if err := w.state.Apply(rec); err != nil {
		w.fail("%v", err)
		return
	}
	w.note(rec)
	w.wakeForRefresh(rec)
	w.decided = w.now
	for _, id := range rec.Hosts() {
		h := &w.hosts[w.index[id]]
		s := w.shard(h.i)
		s.schedule(w.now+s.latency(h), h, evAsk)
	}
	if w.check != nil {
		w.check.after(rec)
	}
}

// maxTurns bounds what follows from one moment; more is a loop.
const maxTurns = 5000

// turn decides until nothing follows.
func (w *world) turn() {
	w.due, w.news = forever, false
	if w.offline {
		return
	}
	for range maxTurns {
		rec := control.Decide(w.state, w.view, w.at(w.now))
		if rec.Empty() {
			if due, ok := control.Due(w.state, w.view, w.at(w.now)); ok {
				w.due = due.Sub(w.start)
			}
			if rec = w.scheduled(); !rec.Empty() {
				w.commit(rec)
				w.due = forever
				continue
			}
			if w.check != nil {
				w.check.truth()
			}
			return
		}
		w.commit(rec)
		if len(w.out.Broken) > 0 {
			return
		}
	}
	w.fail("decisions do not end at %s", w.now)
}
