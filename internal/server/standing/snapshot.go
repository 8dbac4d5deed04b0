package standing

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strconv"
	"time"

	"github.com/afloat-project/afloat/internal/base/dedup"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/history"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/needs"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/advisory"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Snapshot is what a report needs of the state and the inventory. It refers only to values that
// never change, so that the report is built outside of the event loop. Set Lacking before the first Add.
type Snapshot struct {
	// Lacking returns what the history says that a host lacks.
	Lacking func(fleet.HostID) history.Lacking

	// Select is the selector of its hosts, to which next steps keep. It is "" for the whole fleet.
	Select string

	hosts      []host // in the order of their IDs
	alike      dedup.Recent[needs.Host]
	lists      []inventory.DatedList
	indexes    map[string]int // in lists, by digest
	advisories *advisory.Data
	fleet      *needs.Fleet
	rollouts   map[string]bool // the IDs of those that have not retired
	// inUse is set if any host has package updates enabled.
	inUse bool
	ahead time.Duration // of the wall clock, compared with the server's
	now   time.Time     // on the wall clock
}

type host struct {
	// Host is shared by hosts that are alike. Lacking and Joined replace its fields, which are zero.
	*needs.Host
	history.Lacking
	Joined time.Time

	id       fleet.HostID
	name     string
	labels   fleet.Labels
	list     int // index in lists, or -1 if there is none
	pending  wire.Pending
	services *wire.Services
	// installed is the digest of Installed.
	installed string
}

// Add copies the selected ones among some hosts, which must follow those added before. now is the server's time.
func (s *Snapshot) Add(st *state.State, v *inventory.Inventory, ids []fleet.HostID, sel fleet.Selector, now time.Time) {
	expected := 0
	if len(ids) > 1 && sel.All() {
		expected = len(v.ByID)
	}
	if s.fleet == nil {
		s.begin(st, v, expected, now)
		if p := s.Prospects(); p != nil {
			p.Add(st, v, v.Hosts(), now)
		}
	}
	for _, id := range ids {
		if h := v.ByID[id]; h != nil && sel.Matches(h.Labels) {
			s.AddHost(st, v, h)
		}
	}
}

// begin copies what all hosts have in common, and makes room for the expected number of them.
func (s *Snapshot) begin(st *state.State, v *inventory.Inventory, expected int, now time.Time) {
	f := needs.FleetOf(st, v, now)
	*s = Snapshot{Lacking: s.Lacking, Select: s.Select, hosts: slices.Grow(s.hosts, expected), advisories: f.Advisories, fleet: f, rollouts: map[string]bool{},
		ahead: f.Ahead, now: now.Add(f.Ahead), indexes: map[string]int{}}
	for _, id := range st.RolloutIDs {
		s.rollouts[id] = true
	}
}

// Reserve makes room for some hosts. In a large fleet that takes too long for the event loop.
func (s *Snapshot) Reserve(hosts int) {
	room := make([]host, hosts+hosts/50) // some may join meanwhile
	clear(room)                          // the first write to a page is the slow one
	s.hosts = room[:0]
}

// BeginPart prepares Add or AddHost for a part of a server's hosts. The server's view also knows the
// rollouts that are stalled. After the last part, the caller must complete Prospects.
func (s *Snapshot) BeginPart(st *state.State, v *index.View, part []fleet.HostID, now time.Time) {
	if s.fleet == nil {
		s.begin(st, v.Inventory, 0, now)
		s.fleet.NoteStalls(explain.Stalls(st, v, now))
	}
	s.fleet.NoteLimits(explain.Barred(st, v, part, now))
}

// Prospects returns the part of the snapshot that depends on the whole fleet, or nil if there is none.
func (s *Snapshot) Prospects() *needs.Prospects {
	if s.fleet == nil {
		return nil
	}
	return s.fleet.Policies.Prospects
}

// AddHost copies one host, after BeginPart.
func (s *Snapshot) AddHost(st *state.State, v *inventory.Inventory, h *inventory.HostStatus) {
	digest := h.Report.Updates.Digest
	i, known := s.indexes[digest]
	if !known {
		i = -1
		if l := v.Updates.Dated(digest); l.List != nil {
			i, s.lists = len(s.lists), append(s.lists, l)
		}
		s.indexes[digest] = i
	}
	s.inUse = s.inUse || h.Report.Can(wire.ActionPackages)
	own := s.fleet.HostOf(st, v, h, s.Lacking(h.ID))
	own.Faulty = explain.Faulty(st, v, h, s.fleet.Now)
	common := own
	common.Lacking, common.Joined = history.Lacking{}, time.Time{}
	s.hosts = append(s.hosts, host{s.alike.Share(common, (*needs.Host).Alike), own.Lacking, own.Joined, h.ID, cmp.Or(h.Name, string(h.ID)), h.Labels, i, h.Report.Pending, h.Report.Services, h.Report.Updates.InstalledDigest})
}

// shown returns a time of the server's clock as the API has it.
func (s *Snapshot) shown(t time.Time) time.Time {
	if t.IsZero() {
		return t
	}
	return t.Add(s.ahead).UTC().Truncate(time.Second)
}

// appendKey appends what the causes on a host depend on, apart from its policies. Hosts with equal
// keys share one evaluation, and the texts of the first of them. sets numbers the sets of fixes.
func (h *host) appendKey(key []byte, now time.Time, sets map[history.Needs]int) []byte {
	key = binary.AppendVarint(key, int64(h.list))
	for _, flag := range [...]bool{h.Offline, h.Faulty, h.FailsQuorum, h.Keyless, h.NoReboots, h.IgnoresRestarts, h.SameList, h.ListsBehind, h.AwaitsInstalled, h.Aside != nil && h.Aside.Retry.IsZero(), h.Pending.IsZero(), now.After(h.PendingDue())} {
		if key = append(key, 0); flag {
			key[len(key)-1] = 1
		}
	}
	add := func(texts ...string) {
		for _, text := range texts {
			key = append(append(key, text...), 0)
		}
	}
	add(string(h.Unable.Code), string(h.Unwilling.Code), string(h.Unknown.Code), h.Acting, h.Kernel.Release, h.Kernel.Version, h.Kernel.BuildID)
	add(h.installed, h.Release)
	if h.Pause != nil {
		add(h.Pause.String())
	}
	add(h.PartialFix, string(h.OwnPatch))
	add(h.Updaters...)
	for _, c := range h.Hints {
		add("hint", c.Subject, c.Detail)
	}
	for _, o := range h.Orphans {
		add("orphan", o.Rollout, o.CVE)
	}
	for _, w := range h.Waits {
		if sets[w.Fixes] == 0 {
			sets[w.Fixes] = len(sets) + 1
		}
		set := int64(sets[w.Fixes])
		if now.After(w.Due()) {
			set = -set
		}
		key = binary.AppendVarint(append(key, 'w'), set)
	}
	for _, r := range h.Rollouts {
		add("rollout", r.ID, r.Limit)
	}
	for _, o := range h.Offers {
		add("offer", o.Rollout.ID, o.Rollout.Limit, string(o.Obstacle.Code))
		if o.Obstacle.Code == reason.NoRemedy { // a loaded module and a short history share this code
			add(o.Obstacle.Detail)
		}
	}
	if a := h.Aside; a != nil {
		add("aside", string(a.Code), a.Rollout)
	}
	add(string(h.PolicyChecks), strconv.Itoa(len(h.Scopes)), string(h.Scopes), string(h.Peers), h.Trouble.Detail)
	for _, f := range h.FailedChecks {
		add("checks", f.Key, f.Rollout, f.Reason, strconv.FormatBool(f.Retry.IsZero()))
	}
	for _, r := range h.Rejected {
		add("rejected", string(r.Release), string(r.Code), r.Rollout, string(r.Evidence.Verdict()), string(r.Evidence.NextTry(r.Tries-1)))
	}
	for _, r := range h.Dropped {
		add("dropped", string(r.Release))
	}
	for _, l := range h.LeftOut {
		add("left out", string(l.Code))
		for _, p := range l.Packages {
			add(p.Name, p.Arch, p.Version)
		}
	}
	return key
}
