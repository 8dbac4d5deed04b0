package converge

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/trail"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Order names one thing the host was told to be: the server's generation, and
// the count of local decisions taken since the journal began. Local is 0 for
// the server's own orders.
type Order struct {
	Generation uint64 `json:"generation"`
	Local      uint64 `json:"local,omitempty"`
	// Level is not 0 for what was not ordered, but brings the host back to its
	// publisher's least level beside that order: 1 before the order is carried out,
	// 2 after it has ended without anything loaded.
	Level int `json:"level,omitempty"`
}

// Key is what at most one successful load may happen for.
type Key struct {
	Boot  string `json:"boot"`
	Order Order  `json:"order"`
}

// RecordKind says what a Record tells.
type RecordKind string

const (
	RecordBoot      RecordKind = "boot"      // the agent runs in a boot it has not seen; says how the last one ended
	RecordShutdown  RecordKind = "shutdown"  // this boot is about to end in order
	RecordResumed   RecordKind = "resumed"   // this boot goes on: the agent was started in it again, or records the time
	RecordDesired   RecordKind = "desired"   // an order of the server is accepted
	RecordLocal     RecordKind = "local"     // the host's owner decided by hand
	RecordIntent    RecordKind = "intent"    // a module is about to be loaded
	RecordLoaded    RecordKind = "loaded"    // the kernel took it: the one successful load of its Key
	RecordFailed    RecordKind = "failed"    // the kernel did not take it
	RecordApplied   RecordKind = "applied"   // transition over and enabled
	RecordProven    RecordKind = "proven"    // applied, and up for long enough
	RecordStalled   RecordKind = "stalled"   // about to be disabled and given up: its transition does not end, or it got where it does not belong
	RecordRemoving  RecordKind = "removing"  // one of our live patches is about to be disabled
	RecordRemoved   RecordKind = "removed"   // it is off, whether its module stays loaded or not
	RecordReached   RecordKind = "reached"   // the order is carried out; Phase says how
	RecordCrash     RecordKind = "crash"     // crash evidence of this boot
	RecordLeaving   RecordKind = "leaving"   // about to leave rotation
	RecordEntering  RecordKind = "entering"  // about to go back into rotation
	RecordEntered   RecordKind = "entered"   // back in rotation
	RecordBegun     RecordKind = "begun"     // an ordered action is about to be carried out: the one time for its nonce
	RecordActed     RecordKind = "acted"     // what came of one that does not end the boot; Reason if it failed
	RecordUnmet     RecordKind = "unmet"     // carried out, and the host is not what was ordered
	RecordReturning RecordKind = "returning" // about to boot the kernel from before, as the ordered one has not proved itself
	RecordListed    RecordKind = "listed"    // a publisher's newer list of withdrawals is on the disk
	RecordAnew      RecordKind = "anew"      // the next order counts whatever its epoch and generation
)

// Record is one line of the host's journal. Which fields count depends on Kind.
type Record struct {
	Kind RecordKind `json:"kind"`
	// Time is the wall clock: for people, and for the age of crash evidence.
	Time time.Time `json:"time"`
	Boot string    `json:"boot"`
	// Uptime is CLOCK_BOOTTIME when the record was made.
	Uptime time.Duration `json:"uptime_ns,omitempty"`
	Order  Order         `json:"order,omitzero"`
	Digest bundle.Digest `json:"digest,omitempty"`
	Module string        `json:"module,omitempty"`
	Reason string        `json:"reason,omitempty"`
	Phase  wire.Phase    `json:"phase,omitempty"`
	Clean  bool          `json:"clean,omitempty"` // boot: the last boot ended in order
	Retry  bool          `json:"retry,omitempty"` // failed: worth another try in this boot
	MS     int64         `json:"ms,omitempty"`    // applied: load and transition
	Permit *Permit       `json:"permit,omitempty"`
	// Detached is that of the manifest (intent). Stays: it is off, and its module stays loaded (removed).
	Detached bool `json:"detached,omitempty"`
	Stays    bool `json:"stays,omitempty"`
	// For is what a live patch is removed for: the one that cannot replace it.
	For     bundle.Digest `json:"for,omitempty"`
	Trail   trail.Trail   `json:"trail,omitzero"` // intent
	Desired *wire.Desired `json:"desired,omitempty"`
	Proof   *wire.Signed  `json:"proof,omitempty"` // desired: as it was signed, if its epoch is new
	Crash   *wire.Crash   `json:"crash,omitempty"`
	List    *List         `json:"list,omitempty"`
	// Nonce, Action and Object are those of an ordered action; boot: of the
	// order that made this machine; reached: of the order that is met.
	Nonce  string      `json:"nonce,omitempty"`
	Action wire.Action `json:"action,omitempty"`
	Object string      `json:"object,omitempty"`
	// From is the kernel that an ordered action began under, Run the run of the unit that a restart is to end.
	From *kernel.ID `json:"from,omitempty"`
	Run  string     `json:"run,omitempty"`
	// Soft is set if a soft reboot has carried out a reboot order (acted).
	Soft bool `json:"soft,omitempty"`
	// Again is set if the reboot is to be repeated through the firmware (unmet).
	Again bool `json:"again,omitempty"`
	// Checked is set if the policy's checks have passed before a guarded revert (begun).
	Checked bool `json:"checked,omitempty"`
	// Broke is OrderedAction.Broke, for RecordUnmet.
	Broke string `json:"broke,omitempty"`
	// Symptom is set for RecordUnmet and RecordStalled if health checks have failed.
	Symptom verdict.Symptom `json:"symptom,omitzero"`
	// Beyond: let through beyond the limit, because it is the way back.
	Beyond bool          `json:"beyond,omitempty"`
	Update *Update       `json:"update,omitempty"`
	Plan   *Plan         `json:"plan,omitempty"`
	Vendor *VendorChange `json:"vendor,omitempty"`
}

// LoadedPatch is a live patch that afloat loaded in the current boot and that the
// kernel still has, as far as the journal knows.
type LoadedPatch struct {
	Digest   bundle.Digest `json:"digest"`
	Module   string        `json:"module"`
	Order    Order         `json:"order"`
	Started  time.Duration `json:"started_ns"`           // CLOCK_BOOTTIME when the load began
	Applied  time.Duration `json:"applied_ns,omitempty"` // CLOCK_BOOTTIME when the transition ended, 0 before
	Proven   bool          `json:"proven,omitempty"`     // in this boot
	Removing bool          `json:"removing,omitempty"`
	// Fault is what the kernel had in its code since then, "" for nothing.
	Fault   string        `json:"fault,omitempty"`
	Faulted time.Duration `json:"faulted_ns,omitempty"` // CLOCK_BOOTTIME
	// Detached: the kernel may let its module go when it is off.
	Detached bool        `json:"detached,omitempty"`
	Trail    trail.Trail `json:"trail,omitzero"`
}

// Kept is the live patch the host had when the last boot ended.
type Kept struct {
	Digest bundle.Digest `json:"digest"`
	Module string        `json:"module"`
	Proven bool          `json:"proven"`
}

// Ending is how an order ended.
type Ending struct {
	Order  Order         `json:"order"`
	Phase  wire.Phase    `json:"phase"` // applied, reverted, idle or failed
	Digest bundle.Digest `json:"digest,omitempty"`
	Reason string        `json:"reason,omitempty"`
	// Symptom is zero unless health checks have failed.
	Symptom verdict.Symptom `json:"symptom,omitzero"`
	MS      int64           `json:"ms,omitempty"`
	// UnpatchedMS is how long tasks ran without any live patch, because the
	// one before could not be replaced in one step.
	UnpatchedMS int64 `json:"unpatched_ms,omitempty"`
}

// Past is a live patch that was applied here, and the first order that named it.
type Past struct {
	Digest bundle.Digest `json:"digest"`
	Order  Order         `json:"order"`
	// Rollout that the order was of, "" for none or not known.
	Rollout string `json:"rollout,omitempty"`
	// Proven here once: it stays so when it comes back after another.
	Proven bool `json:"proven,omitempty"`
}

// Intent is a load of which the journal does not know how it went.
type Intent struct {
	Order   Order         `json:"order"`
	Digest  bundle.Digest `json:"digest"`
	Module  string        `json:"module"`
	Started time.Duration `json:"started_ns"`
	Trail   trail.Trail   `json:"trail,omitzero"`
	// Detached is that of the manifest.
	Detached bool `json:"detached,omitempty"`
}

// Local is the host owner's decision. It holds until the server's generation
// is higher than the one it was taken at.
type Local struct {
	Seq        uint64        `json:"seq"`
	Generation uint64        `json:"generation"`
	Live       bundle.Digest `json:"live,omitempty"`
	// Cleared: a higher generation came.
	Cleared bool `json:"cleared,omitempty"`
}

// Journal is what a host's records add up to. Fold makes it; its zero value is
// the journal of a host that was just enrolled.
type Journal struct {
	Boot     string       `json:"boot"`
	Ended    bool         `json:"ended,omitempty"`     // Boot has a shutdown record
	LastBoot string       `json:"last_boot,omitempty"` // for people: how the boot before Boot ended
	Desired  wire.Desired `json:"desired"`
	Epoch    uint64       `json:"epoch"`
	// Proof is the order that carried Epoch, as it was signed; nil if it was not kept.
	Proof *wire.Signed `json:"proof,omitempty"`
	// Anew: the next order counts whatever its epoch and generation.
	Anew      bool            `json:"anew,omitempty"`
	Withdrawn []bundle.Digest `json:"withdrawn,omitempty"`
	Lists     []List          `json:"lists,omitempty"` // one per publisher
	Local     *Local          `json:"local,omitempty"`
	Open      *Intent         `json:"open,omitempty"`
	Loaded    []LoadedPatch   `json:"own,omitempty"` // oldest first
	// Retired are the modules of live patches of ours that are off. They stay loaded
	// until the boot ends: a timer, a queue or a sleeping task may still lead into them.
	Retired []string `json:"retired,omitempty"`
	// Been are the live patches that were loaded in Boot, oldest first, whatever
	// became of them.
	Been []bundle.Digest `json:"been,omitempty"`
	Kept *Kept           `json:"kept,omitempty"`
	// Proved is the live patch that was proven last, nil if nothing may hold the
	// host to it any more.
	Proved            *Past              `json:"proved,omitempty"`
	UnpatchedInterval *UnpatchedInterval `json:"gap,omitempty"`
	Doubt             *Doubt             `json:"doubt,omitempty"`
	// Undone is the order under which something was taken off last.
	Undone Order   `json:"undone,omitzero"`
	Ending *Ending `json:"ending,omitempty"` // of the newest order that ended
	Loads  []Key   `json:"loads,omitempty"`  // successful loads, oldest first
	Tries  int     `json:"tries,omitempty"`  // loads begun for TryKey
	TryKey Key     `json:"try_key,omitzero"`
	// Ran holds what was applied here and under which the host did not go down
	// unproven: going back to one of them starts nothing new.
	Ran        []Past     `json:"ran,omitempty"`
	Permit     *Permit    `json:"permit,omitempty"` // the highest that a load has used
	Crashes    []Evidence `json:"crashes,omitempty"`
	StartTimes StartTimes `json:"pace,omitzero"`
	// LocalOrder is nil unless Desired is an order that the host has given itself.
	LocalOrder *LocalOrder `json:"local_order,omitempty"`
	Rotation
	OrderedActions
	Updates
	Vendors
}

// Limits of what a journal remembers.
const (
	maxLoads     = 512
	maxRan       = 16
	maxCrashes   = 32
	maxTries     = 3
	maxRetired   = 256
	maxWithdrawn = 1024 // beside those of the present order
)

// foldBoot ends the boot before: what was loaded then is gone.
func foldBoot(j *Journal, r Record) error {
	if r.Boot == j.Boot {
		return errors.New("duplicate boot ID")
	}
	if !r.Clean {
		*j = j.withCrash(r).blame(r)
	}
	*j = j.actionAfterBoot(r).updateAfterBoot(r).vendorAfterBoot(r)
	j.Boot, j.Ended, j.LastBoot = r.Boot, false, r.ended()
	j.Loaded, j.Open, j.UnpatchedInterval, j.Been, j.Retired = nil, nil, nil, nil, nil
	return nil
}

func foldDesired(j *Journal, r Record) error {
	if r.Desired == nil {
		return errors.New("the desired state is missing")
	}
	d := r.Desired
	if reason := refuseDesired(j, d); reason != "" {
		return errors.New(reason)
	}
	if j.Anew {
		*j = j.anew(*d)
	}
	if d.Epoch != j.Epoch {
		j.Proof = r.Proof
	}
	if j.Local != nil && d.Generation > j.Local.Generation {
		local := *j.Local
		local.Cleared = true
		j.Local = &local
	}
	if all := union(j.Withdrawn, d.Withdrawn); len(all) <= maxWithdrawn {
		j.Withdrawn = all
	}
	if d.Action == wire.ActionPackages && d.Nonce != j.Desired.Nonce {
		j.Ordered = j.StartTimes.Before + r.Uptime
	}
	j.Desired, j.Epoch = *d, d.Epoch
	return nil
}

func foldLocal(j *Journal, r Record) error {
	seq := uint64(1)
	if j.Local != nil {
		seq = j.Local.Seq + 1
	}
	j.Local = &Local{Seq: seq, Generation: j.Desired.Generation, Live: r.Digest}
	j.Proved = nil
	return nil
}

func foldIntent(j *Journal, r Record) error {
	key := Key{r.Boot, r.Order}
	switch {
	case j.Open != nil:
		return errors.New("another load is in progress")
	case slices.Contains(j.Loads, key):
		return fmt.Errorf("second load for boot %s and generation %d", key.Boot, key.Order.Generation)
	case r.Module == "" || r.Digest == "":
		return errors.New("the module or digest is missing")
	}
	if j.TryKey != key {
		j.TryKey, j.Tries = key, 0
	}
	j.Tries++
	if r.Permit != nil {
		j.Permit = r.Permit
	}
	j.Open = &Intent{Order: r.Order, Digest: r.Digest, Module: r.Module, Started: r.Uptime, Trail: r.Trail, Detached: r.Detached}
	return nil
}

func foldLoaded(j *Journal, r Record) error {
	if j.Open == nil || j.Open.Order != r.Order || j.Open.Module != r.Module {
		return errors.New("no matching load was started")
	}
	key := Key{r.Boot, r.Order}
	if slices.Contains(j.Loads, key) {
		return fmt.Errorf("second load for boot %s and generation %d", key.Boot, key.Order.Generation)
	}
	j.Loads = tail(append(slices.Clone(j.Loads), key), maxLoads)
	j.Loaded = append(slices.Clone(j.Loaded), LoadedPatch{
		Digest: j.Open.Digest, Module: j.Open.Module, Order: j.Open.Order, Started: j.Open.Started, Trail: j.Open.Trail, Detached: j.Open.Detached,
	})
	j.Been = tail(append(slices.Clone(j.Been), j.Open.Digest), maxRan)
	j.Open = nil
	return nil
}

func foldFailed(j *Journal, r Record) error {
	if j.Open == nil || j.Open.Order != r.Order {
		return errors.New("no matching load was started")
	}
	if !r.Retry && r.Order.Level == 0 {
		j.Ending = &Ending{Order: r.Order, Phase: wire.PhaseFailed, Digest: j.Open.Digest, Reason: r.Reason}
		if j.UnpatchedInterval != nil {
			j.Ending.Reason += "; the previous live patch had to be reverted first, so the host is now unpatched"
		}
	}
	j.Open = nil
	return nil
}

func foldApplied(j *Journal, r Record) error {
	i := j.loadedAt(r.Module)
	if i < 0 {
		return fmt.Errorf("module %s was not loaded by afloat", r.Module)
	}
	j.Loaded = slices.Clone(j.Loaded)
	patch := &j.Loaded[i]
	patch.Applied = r.Uptime
	for k := range i { // an atomic replace took the older ones off
		j.Loaded[k].Removing = true
	}
	j.Kept = &Kept{Digest: patch.Digest, Module: patch.Module, Proven: j.wasProven(patch.Digest)}
	if n := slices.IndexFunc(j.Ran, func(p Past) bool { return p.Digest == patch.Digest }); n < 0 {
		j.Ran = tail(append(slices.Clone(j.Ran), Past{Digest: patch.Digest, Order: patch.Order, Rollout: j.Desired.Rollout}), maxRan)
	} else {
		j.Ran = slices.Clone(j.Ran)
		j.Ran[n].Rollout = j.Desired.Rollout // the last that brought it
	}
	if patch.Order.Level > 0 { // how the order itself ended stays known
		j.UnpatchedInterval = nil
		return nil
	}
	j.Ending = &Ending{Order: patch.Order, Phase: wire.PhaseApplied, Digest: patch.Digest, MS: r.MS}
	if x := j.UnpatchedInterval; x != nil {
		j.Ending.UnpatchedMS = max(1, (r.Uptime - x.Since).Milliseconds())
		j.UnpatchedInterval = nil
	}
	return nil
}

func foldProven(j *Journal, r Record) error {
	i := j.loadedAt(r.Module)
	if i < 0 || j.Loaded[i].Applied == 0 || j.Kept == nil || j.Kept.Digest != j.Loaded[i].Digest {
		return fmt.Errorf("module %s is not applied", r.Module)
	}
	j.Loaded = slices.Clone(j.Loaded)
	j.Loaded[i].Proven = true
	j.Kept, j.Doubt = &Kept{Digest: j.Loaded[i].Digest, Module: r.Module, Proven: true}, nil
	j.Proved = &Past{Digest: j.Loaded[i].Digest, Order: j.Loaded[i].Order, Proven: true}
	j.Ran = slices.Clone(j.Ran)
	for n := range j.Ran {
		j.Ran[n].Proven = j.Ran[n].Proven || j.Ran[n].Digest == j.Loaded[i].Digest
	}
	return nil
}

// wasProven says that a live patch was proven on this host, in whatever boot, and
// was not given up since.
func (j *Journal) wasProven(d bundle.Digest) bool {
	is := func(p Past) bool { return p.Digest == d && p.Proven }
	return j.Kept != nil && j.Kept.Digest == d && j.Kept.Proven || slices.ContainsFunc(j.Ran, is)
}

func foldStalled(j Journal, r Record) (Journal, error) {
	next, err := foldRemoving(j, r)
	if err != nil {
		return j, err
	}
	patch := next.Loaded[next.loadedAt(r.Module)]
	next.Ending = &Ending{Order: r.Order, Phase: wire.PhaseFailed, Digest: patch.Digest, Reason: r.Reason, Symptom: r.Symptom}
	return next, nil
}

func foldReached(j *Journal, r Record) error {
	switch r.Phase {
	case wire.PhaseReverted, wire.PhaseIdle:
		if len(j.Loaded) > 0 {
			return errors.New("afloat's live patches are still loaded")
		}
		j.Kept, j.UnpatchedInterval = nil, nil
	case wire.PhaseApplied:
	default:
		return fmt.Errorf("phase %q is not a final phase", r.Phase)
	}
	if r.Nonce != "" {
		j.LastSatisfied, j.LastExecuted = r.Nonce, r.Nonce
		j.Updates = j.withPlan(r)
	}
	if !IsLocal(r.Nonce) {
		j.Ending = &Ending{Order: r.Order, Phase: r.Phase, Digest: r.Digest, MS: r.MS}
	}
	return nil
}

// loadedAt is the index of the live patch with that module in Loaded, or -1.
func (j *Journal) loadedAt(module string) int {
	return slices.IndexFunc(j.Loaded, func(o LoadedPatch) bool { return o.Module == module })
}

// unproved lets a live patch hold the host no longer.
func (j Journal) unproved(d bundle.Digest) Journal {
	if j.Proved != nil && j.Proved.Digest == d {
		j.Proved = nil
	}
	return j
}

func without(list []Past, d bundle.Digest) []Past {
	return slices.DeleteFunc(slices.Clone(list), func(p Past) bool { return p.Digest == d })
}

func union(a, b []bundle.Digest) []bundle.Digest {
	all := append(slices.Clone(a), b...)
	slices.Sort(all)
	return slices.Compact(all)
}

func tail[T any](list []T, n int) []T { return list[max(0, len(list)-n):] }
