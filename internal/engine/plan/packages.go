package plan

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/peers"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const (
	// PackagesVersion is the format of Packages. Shards with different formats start no package rollouts.
	PackagesVersion = 1
	// AbsentAfter is how long package rollouts wait for an offline shard, whose leader may have admitted a canary just before it died.
	AbsentAfter = 10 * time.Minute
)

// Limits of the parts of Packages, in bytes of JSON. Together they fit a post even if nothing compresses.
const (
	MaxRunBytes      = 420 << 10
	MaxEvidenceBytes = 300 << 10
	MaxVerdictBytes  = 150 << 10
)

// MaxVerdictUpdates limits the updates in the Verdicts of a post. It is well below the number of blocks
// that a shard stores, so one post cannot evict the others.
const MaxVerdictUpdates = 4000

// Packages is what a shard tells the others about package updates. All of it follows from the
// shard's stored state, so a new leader posts the same.
type Packages struct {
	Version int `json:"version"`
	// Incomplete says why canaries may be missing from Updates, or is "".
	Incomplete string                        `json:"incomplete,omitempty"`
	Runs       []Run                         `json:"runs,omitempty"`
	Updates    map[packages.Release]Evidence `json:"updates,omitempty"`
	Verdicts   []Verdict                     `json:"verdicts,omitempty"`
}

// Run is the versions that a shard has frozen for the current run of a policy.
type Run struct {
	Policy string `json:"policy"`
	Target string `json:"target"`
	// MinAge is packages.minAge in that shard. A shard that asks for more does not take the versions.
	MinAge time.Duration `json:"min_age,omitempty"`
	// Until is when the run stops being current, on the wall clock.
	Until time.Time      `json:"until"`
	Sets  []packages.Set `json:"sets"`
}

// Evidence is one shard's experience with an update.
type Evidence struct {
	// Lifts is how often the update was unblocked. Evidence from before the last time does not count.
	Lifts    int    `json:"lifts,omitempty"`
	Healthy  int    `json:"healthy,omitempty"`
	Claims   int    `json:"claims,omitempty"`
	Symptom  string `json:"symptom,omitempty"`
	Disputed bool   `json:"disputed,omitempty"`
	// Evidence is that of the claims, and Failed are their peer groups. An earlier release sends neither.
	Evidence verdict.Evidence `json:"evidence,omitzero"`
	Failed   []peers.Group    `json:"failed,omitempty"`
	// Suspect is an aborted rollout of the update in which hosts crashed, or "".
	Suspect string  `json:"suspect,omitempty"`
	Passes  []Scope `json:"passes,omitempty"`
	Trials  []Trial `json:"trials,omitempty"`
}

// Scope is the hosts that one canary stands for.
type Scope struct {
	Policy   string `json:"policy"`
	Platform string `json:"platform"`
}

// Trial is a test of an update that has no result yet.
type Trial struct {
	// Limited is set for the rollout of a limited key, for which only the same policy waits.
	Limited bool `json:"limited,omitempty"`
	Scope
	Rollout string `json:"rollout"`
	// Stopped is set if the rollout is held or paused, and Harmed if that is after hosts crashed or became unhealthy.
	Stopped bool `json:"stopped,omitempty"`
	Harmed  bool `json:"harmed,omitempty"`
}

// Verdict blocks or unblocks updates.
type Verdict struct {
	Releases []packages.Release `json:"releases"`
	// Rank is a state.BlockRank: the highest in the fleet holds.
	Rank int `json:"rank"`
	// Shard made the block, for Reason.
	Shard  string `json:"shard,omitempty"`
	Reason string `json:"reason,omitempty"`
	// Ruling is that of the block, or nil.
	Ruling *verdict.Ruling `json:"ruling,omitempty"`
}

// UnmarshalJSON never fails on the content, so that an emergency stop in the same post gets through.
// Of another format, it reads only the version.
func (p *Packages) UnmarshalJSON(data []byte) error {
	type plain Packages
	err := json.Unmarshal(data, (*plain)(p))
	if len(data) > maxPacked {
		err = fmt.Errorf("too large (%d bytes)", len(data))
	}
	if p.Version != PackagesVersion {
		*p = Packages{Version: p.Version}
	} else if err = cmp.Or(err, p.clean()); err != nil {
		*p = Packages{Version: p.Version, Incomplete: "invalid report: " + err.Error()}
	}
	p.Incomplete = wire.Line(p.Incomplete, MaxReason)
	return nil
}

// clean validates what another shard has sent, and makes its texts safe to display.
func (p *Packages) clean() error {
	for _, run := range p.Runs {
		for i := range run.Sets {
			if err := run.Sets[i].Validate(); err != nil {
				return err
			}
		}
	}
	for release, e := range p.Updates {
		if min(e.Lifts, e.Healthy, e.Claims) < 0 || max(e.Lifts, e.Healthy, e.Claims) > maxCount {
			return fmt.Errorf("invalid count for update %.80q", release)
		}
		for i := range e.Trials {
			e.Trials[i].Rollout = wire.Line(e.Trials[i].Rollout, maxWord)
		}
		e.Symptom, e.Suspect = wire.Line(e.Symptom, MaxReason), wire.Line(e.Suspect, maxWord)
		e.Evidence.Symptom.Unit, e.Failed = wire.Line(e.Evidence.Symptom.Unit, MaxReason), cleanGroups(e.Failed)
		p.Updates[release] = e
	}
	updates := 0
	for i := range p.Verdicts {
		v := &p.Verdicts[i]
		if updates += len(v.Releases); updates > MaxVerdictUpdates {
			return fmt.Errorf("too many blocked updates (limit: %d)", MaxVerdictUpdates)
		}
		if v.Rank < 0 || v.Rank > maxCount {
			return errors.New("invalid rank of a block")
		}
		v.Shard, v.Reason = wire.Line(v.Shard, MaxReason), wire.Line(v.Reason, MaxReason)
		if x := v.Ruling; x != nil {
			x.Evidence.Symptom.Unit, x.Failed, x.Spared = wire.Line(x.Evidence.Symptom.Unit, MaxReason), cleanGroups(x.Failed), cleanGroups(x.Spared)
		}
		v.Releases = slices.DeleteFunc(v.Releases, func(r packages.Release) bool { return string(r) != wire.Line(string(r), 4*MaxReason) })
	}
	return nil
}

func cleanGroups(groups []peers.Group) []peers.Group {
	groups = groups[:min(len(groups), 2*peers.MaxGroups)]
	for i, g := range groups {
		groups[i] = peers.Group(wire.Line(string(g), MaxReason))
	}
	return groups
}

// Absent reports whether package rollouts go on without the shard.
func (e *Entry) Absent(now time.Time) bool { return e.Gone || now.Sub(e.Seen) > AbsentAfter }

// Attending returns the other shards that are not absent. Like the methods below, it accepts the nil
// Board of a fleet without shards.
func (b *Board) Attending(now time.Time) iter.Seq[*Entry] {
	return func(yield func(*Entry) bool) {
		for i := 0; b != nil && i < len(b.Others); i++ {
			if e := &b.Others[i]; !e.Absent(now) && !yield(e) {
				return
			}
		}
	}
}

// PackagesTurn is Turn among the attending shards. A shard freezes versions and orders installations
// only in its turn, so it knows of all versions and canaries before its own.
func (b *Board) PackagesTurn(now time.Time) bool {
	for e := range b.Attending(now) {
		if e.Seq < b.Posted {
			return false
		}
	}
	return b == nil || b.Posted > 0
}

// AwaitsTurn reports whether package rollouts wait for nothing but PackagesTurn, which takes seconds.
func (b *Board) AwaitsTurn(now time.Time) bool {
	return !b.PackagesTurn(now) && b.PackagesDoubt(now) == ""
}

// Incompatible names a shard whose release cannot share package rollouts with this one, or returns "".
func (b *Board) Incompatible(now time.Time) string {
	for e := range b.Attending(now) {
		switch {
		case e.Unreadable != "":
		case e.Packages == nil:
			return fmt.Sprintf("shard %s runs an older release of afloat, which cannot share package rollouts", e.Shard)
		case e.Packages.Version != PackagesVersion:
			return fmt.Sprintf("shard %s runs another release of afloat, which shares package rollouts in format %d (supported: %d)", e.Shard, e.Packages.Version, PackagesVersion)
		}
	}
	return ""
}

// PackagesDoubt says why the fleet's versions, canaries and blocks are not known, or returns "".
func (b *Board) PackagesDoubt(now time.Time) string {
	if b == nil {
		return ""
	}
	if why := cmp.Or(b.CutOff(), b.Incompatible(now)); why != "" {
		return why
	}
	for e := range b.Attending(now) {
		switch why := b.Doubt(*e, now); {
		case now.Sub(e.Seen) > Silent:
			return why + " (package rollouts wait for it for " + humanize.Duration(AbsentAfter) + ")"
		case why != "":
			return why
		case e.Packages.Incomplete != "":
			return fmt.Sprintf("the canaries of shard %s are unknown: %s", e.Shard, e.Packages.Incomplete)
		}
	}
	return ""
}

// Sharing returns the other shards whose last post has Packages, including those that are offline.
func (b *Board) Sharing() iter.Seq[*Entry] {
	return func(yield func(*Entry) bool) {
		for i := 0; b != nil && i < len(b.Others); i++ {
			if e := &b.Others[i]; e.Packages != nil && !yield(e) {
				return
			}
		}
	}
}

// Evidence returns the other shards' experience with an update since it was unblocked lifts times.
func (b *Board) Evidence(release packages.Release, lifts int) iter.Seq2[*Entry, Evidence] {
	return func(yield func(*Entry, Evidence) bool) {
		for e := range b.Sharing() {
			if x, known := e.Packages.Updates[release]; known && x.Lifts >= lifts && !yield(e, x) {
				return
			}
		}
	}
}

// SameTrials reports whether two boards let the same hosts install the same updates. It ignores the
// counts of hosts, which change with every post.
func (b *Board) SameTrials(other *Board) bool {
	return slices.EqualFunc(slices.Collect(b.Sharing()), slices.Collect(other.Sharing()), func(e, f *Entry) bool {
		return e.Packages == f.Packages || maps.EqualFunc(e.Packages.Updates, f.Packages.Updates, func(x, y Evidence) bool {
			return x.Lifts == y.Lifts && x.Disputed == y.Disputed && x.Suspect == y.Suspect && slices.Equal(x.Passes, y.Passes) && slices.Equal(x.Trials, y.Trials)
		})
	})
}
