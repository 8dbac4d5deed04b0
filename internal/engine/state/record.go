package state

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
)

// Record is what one turn decided: the unit that the store appends. Applying
// the same records in order gives the same State.
type Record struct {
	// Seq is the State's sequence after this record: one more than before.
	Seq uint64    `json:"seq"`
	At  time.Time `json:"at"`
	// Version is which rules of applying it goes by: see RecordVersion.
	Version int `json:"edition,omitempty"`
	// A record holds one kind of thing only, so the parts never depend on each other.
	Command        *Command        `json:"command,omitempty"`
	Adopts         []Adopt         `json:"adopts,omitempty"`
	Owes           []Owes          `json:"owes,omitempty"`
	RebootRollouts []RebootRollout `json:"payoffs,omitempty"`
	// Covers were written by earlier releases: hosts that are exposed to a tracked CVE no longer, or again.
	Covers []Covered `json:"covers,omitempty"`
	// Successions are machines that stand in for replaced ones.
	Successions []Succession `json:"successions,omitempty"`
	// Drops are hosts told to take off a live patch that was reverted, though
	// another rollout has them.
	Drops   []fleet.HostID `json:"drops,omitempty"`
	Crashes []CrashEvent   `json:"crashes,omitempty"`
	Moves   []Move         `json:"moves,omitempty"`
	Waves   []WaveEvent    `json:"waves,omitempty"`
	Changes []Change       `json:"changes,omitempty"`
	// Results are those of rollouts that have finished.
	Results []Finish `json:"results,omitempty"`
	// Fallbacks take the place of Drops for hosts that have an earlier live patch to return to.
	Fallbacks []Fallback `json:"fallbacks,omitempty"`
	// Reclaims are the leases that go to reverts.
	Reclaims []Reclaim `json:"reclaims,omitempty"`
	// Acquittals are the reverts that later crashes have shown to be mistaken.
	Acquittals []Acquittal `json:"acquittals,omitempty"`
	// Updates are steps of package rollouts that change no host's phase.
	Updates []UpdateEvent `json:"updates,omitempty"`
	// Retires are rollouts that leave the State: the caller has put them into its
	// archive before.
	Retires []string `json:"retires,omitempty"`
	// Forgets are hosts that are enrolled no more, and of which nothing follows.
	Forgets []fleet.HostID `json:"forgets,omitempty"`
}

// RecordVersion is that of the records that are decided now. From 1 on, a host that
// loses the live patch of an earlier rollout leaves the exposure of that. Records
// from before, which have none, are applied as they were. From 2 on, a crash without
// the patch no longer hides those with it in the same failure domain. From 3 on, a host
// that comes back from boots again and again counts once, and what hosts crashed with
// stays out when its aborted rollout retires. From 4 on, a machine that stands in for
// a replaced one has time of its own to pass its checks, and a person who reverts reboots says
// nothing of the live patch. Version 5 adds package updates, the targets that go by host facts,
// and standing policies. Version 6 adds the rollouts of feeds. Version 7 tests, blocks and
// reverts each package update separately, and classifies failures by code. Version 8 lets rollouts overlap on a host.
// Version 9 blocks an update only with proof, and tries suspects again. How crashes are weighed changes for all
// records: what was decided by that is a record of its own. Version 10 adds a host's proof by a harmless test,
// the revert of one host that keeps crashing, the end of a hold for a foreign stop, the updates that a canary
// does not run, hints, and what was seen to work. From 10 on, a failed undo of some updates leaves the others undoable.
const RecordVersion = 10

// partsVersion is the first record version in which a rollout owns a part of a host, and not the whole host.
const partsVersion = 8

// CheckVersion refuses a record whose rules this release does not know.
func (r Record) CheckVersion() error {
	if r.Version > RecordVersion {
		return fmt.Errorf("record %d has version %d (supported: up to %d): a newer release of afloat wrote it; run that release", r.Seq, r.Version, RecordVersion)
	}
	return nil
}

// Empty says that nothing was decided: there is nothing to append.
func (r Record) Empty() bool {
	return r.Command == nil && len(r.Retires) == 0 && r.parts() == 0
}

// Hosts are the hosts whose Desired or ControlChecks this record may have changed: nudge them.
func (r Record) Hosts() []fleet.HostID {
	out := slices.Clone(r.Drops)
	for _, a := range r.Adopts {
		out = append(out, a.Host)
	}
	for _, f := range r.Fallbacks {
		out = append(out, f.Host)
	}
	for _, c := range r.Reclaims {
		out = append(out, c.Host)
	}
	for _, s := range r.Successions {
		out = append(out, s.New)
	}
	for _, e := range r.Updates {
		out = append(out, e.monitored()...)
	}
	for _, m := range r.Moves {
		if m.Orders() {
			out = append(out, m.Hosts...)
		}
	}
	return out
}

// names says that the record has something for the rollout.
func (r Record) names(id string) bool {
	return slices.ContainsFunc(r.Moves, func(m Move) bool { return m.Rollout == id }) ||
		slices.ContainsFunc(r.Crashes, func(c CrashEvent) bool { return slices.Contains(c.Blamed(), id) }) ||
		slices.ContainsFunc(r.Changes, func(c Change) bool { return c.Rollout == id })
}

// Move takes hosts of one rollout and wave to a phase.
type Move struct {
	Rollout string            `json:"rollout"`
	Wave    int               `json:"wave"`
	To      rollout.HostPhase `json:"to"`
	// Live is what the hosts are told to run, for the moves that tell (Orders).
	Live bundle.Digest `json:"live,omitempty"`
	// Act is what they are told to do; none calls off what they were told before.
	Act    *Act   `json:"act,omitempty"`
	Reason string `json:"reason,omitempty"`
	// Code classifies a failure where that decides something: reason.RuleUpdateUnhealthy or reason.RevertFailed.
	// reason.NotStarted marks a host that waits again because its order was recalled.
	Code reason.Code `json:"code,omitempty"`
	// Trial are the updates of which the one admitted host is the canary. Carry adds to the rollout's sets.
	Trial []packages.Release `json:"trial,omitempty"`
	Carry *packages.Set      `json:"carry,omitempty"`
	// NotRun are the updates that the one host does not test as their canary, because its services keep their old code.
	NotRun []packages.Release `json:"not_run,omitempty"`
	// Suspects are the blocked updates that the admitted hosts try again. Deferred is set if they leave others for later.
	Suspects []packages.Release `json:"suspects,omitempty"`
	Deferred bool               `json:"deferred,omitempty"`
	// Free is set for a revert of hosts that serve nothing. It counts in no rate.
	Free bool `json:"free,omitempty"`
	// Canary is set if the one host is the first of its peer group to revert. Broke is set if a revert has broken the hosts.
	Canary bool `json:"canary,omitempty"`
	Broke  bool `json:"broke,omitempty"`
	// Persisted is set if the hosts still have a symptom after their undo.
	Persisted bool `json:"persisted,omitempty"`
	// Outcome is nil for a host that has simply done what it was ordered to.
	Outcome *Outcome `json:"outcome,omitempty"`
	// Restarts is what the order that ends with this move did to the services. It is nil if that is unknown.
	Restarts *restart.Outcome `json:"restarts,omitempty"`
	// Seen is what each of the hosts has seen to work after its update. It is nil unless the move ends one.
	Seen *rollout.Seen `json:"seen,omitempty"`
	// Gone: the hosts are enrolled no more, which is not a failure of the target.
	Gone bool `json:"gone,omitempty"`
	// Firmware is set if the hosts came back healthy from a boot through the firmware.
	Firmware FirmwareBoot `json:"firmware,omitzero"`
	// Booted is what the end of an ordered boot proved.
	Booted *Booted        `json:"booted,omitempty"`
	Hosts  []fleet.HostID `json:"hosts"`
	// Boots are the sums of the hosts' boot ids where they settle.
	Boots []uint32 `json:"boots,omitempty"`
}

// Like says whether two moves differ in nothing but their hosts.
func (m Move) Like(o Move) bool {
	return o.Rollout == m.Rollout && o.Wave == m.Wave && o.To == m.To && o.Live == m.Live && o.Reason == m.Reason && o.Gone == m.Gone && same(o.Act, m.Act) && same(o.Booted, m.Booted) &&
		sameRestarts(o.Restarts, m.Restarts) && o.Seen.Equal(m.Seen) && o.Code == m.Code && o.Deferred == m.Deferred && o.Free == m.Free && o.Canary == m.Canary && o.Broke == m.Broke && o.Persisted == m.Persisted && o.Firmware == m.Firmware && o.Carry == m.Carry && len(o.Trial)+len(m.Trial)+len(o.NotRun)+len(m.NotRun) == 0 && (o.Outcome == m.Outcome || reflect.DeepEqual(o.Outcome, m.Outcome))
}

func sameRestarts(a, b *restart.Outcome) bool { return a == b || a != nil && b != nil && a.Equal(*b) }

// Orders says whether the move changes what the hosts are told.
func (m Move) Orders() bool {
	switch m.To {
	case rollout.Admitted, rollout.Failed, rollout.Reverting:
		return true
	case rollout.Waiting: // a package order is called off
		return m.Outcome != nil
	}
	return false
}

// unhealthy reports whether hosts failed their health checks. Records before updatesVersion say so only in their text.
func (m Move) unhealthy(version int) bool {
	if version < updatesVersion {
		return strings.Contains(FirstLine(m.Reason), packages.Unhealthy)
	}
	return m.Code == reason.RuleUpdateUnhealthy
}

// CrashEvent is a new crash and the rollouts it counts in.
type CrashEvent struct {
	gate.Crash
	// Patched is the rollout that it is held against, "" for none, and Also
	// another one that may have done it as well.
	Patched string `json:"patched,omitempty"`
	Also    string `json:"also,omitempty"`
	// Loop is nil unless the host has to undo a change, because it keeps crashing.
	Loop *CrashLoop `json:"loop,omitempty"`
	// Control are the rollouts that compare it with the hosts that ran their patch
	// and those that did not.
	Control []ControlGroup `json:"control,omitempty"`
	// Outage is the domain that went down as a whole, neighbours without the
	// patch included: then the crash says nothing about the patch.
	Outage string `json:"outage,omitempty"`
	// Fleet is how many hosts there were, for a boot that nobody explained.
	Fleet int `json:"fleet,omitempty"`
}

// Change is a change of a rollout.
type Change struct {
	Rollout string `json:"rollout"`
	rollout.Change
	Few bool `json:"-"` // see Command
	// Scope is set by the change that aborts or reverts the rollout.
	Scope *rollout.Scope `json:"scope,omitempty"`
	// Local is set if what the change blocks binds only the hosts of the rollout.
	Local bool `json:"local,omitempty"`
	// Unproven is set for the revert of package updates that blocks each only as far as the evidence goes.
	Unproven bool `json:"unproven,omitempty"`
	// Summary is set by the change that completes the rollout. Only the audit log reads it.
	Summary string `json:"summary,omitempty"`
	// Cleared are the bundles that a revert does not block.
	Cleared []bundle.Digest `json:"cleared,omitempty"`
}

// Finish gives a rollout its result.
type Finish struct {
	Rollout string          `json:"rollout"`
	Result  *rollout.Result `json:"result"`
}

// Adopt takes over what a host runs that this State does not know of: the
// store lost its tail, or the host is older than the store.
type Adopt struct {
	Host       fleet.HostID  `json:"host"`
	Generation uint64        `json:"generation"`
	Live       bundle.Digest `json:"live,omitempty"`
	// Departed is set if the host went offline, and gives its place in a wave to another. Its order ends.
	Departed bool `json:"departed,omitempty"`
}

// ControlGroup is a rollout and the hosts that it compares with the crashed one: those with
// the patch and those without it, none where one side is empty. For a boot that nobody
// explained all three numbers count. Old records have Control alone, of the whole rollout:
// there Patched is all that its exposure says.
type ControlGroup struct {
	Rollout string `json:"rollout"`
	gate.AtRisk
}

// WaveEvent is a wave event of a rollout.
type WaveEvent struct {
	Rollout string `json:"rollout"`
	rollout.WaveEvent
}

// Succession gives a replaced host's place in its rollout to the new machine.
type Succession struct {
	Old fleet.HostID `json:"old"`
	New fleet.HostID `json:"new"`
	// Generation of the new machine's first order, above any it has seen.
	Generation uint64 `json:"generation"`
}
