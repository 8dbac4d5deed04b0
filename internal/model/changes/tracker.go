// Package changes derives a host's history from successive observations of the host.
//
// Versions come from what the host has, never from what it was ordered to install. Orders only group
// the differences into changes, and name their cause. The agent and the simulated hosts each run a
// Tracker and keep a Log. For an agent that has none, the server runs a Tracker on its reports.
package changes

import (
	"cmp"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Action is the newest ordered action that a host has begun.
type Action struct {
	Nonce  string
	Kind   wire.Action
	Object string
	Revert bool
	// Active is set while it may change the host, Booting just before it reboots, and Done once it was carried out.
	Active, Booting, Done bool
	// Failure is why it failed, or "".
	Failure   string
	Restarted []string
	Downtime  []restart.Outage
}

// Observation is one look at a host.
type Observation struct {
	Report *wire.Report
	Order  *wire.Desired
	Action Action
	// Packages are the changes of the package database since the last observation.
	Packages []wire.ChangeItem
}

// Tracker groups the differences between observations into changes. Its first observation is the baseline.
type Tracker struct {
	Parts parts `json:"parts"`
	// Reached is the last live patch that the host both ran and was ordered to run.
	Reached bundle.Digest `json:"reached,omitempty"`
	// Failed is the last generation whose failed live patch is recorded.
	Failed uint64   `json:"failed,omitempty"`
	Action progress `json:"action,omitzero"`
	// Open is the change in progress. Its Action is set if it belongs to the ordered action.
	Open wire.Change `json:"open,omitzero"`
}

// progress is the order of an action, and what has been recorded of it.
type progress struct {
	Nonce      string `json:"nonce,omitempty"`
	Rollout    string `json:"rollout,omitempty"`
	Generation uint64 `json:"generation,omitempty"`
	Revert     bool   `json:"revert,omitempty"`
	Ended      bool   `json:"ended,omitempty"`
	Failed     bool   `json:"failed,omitempty"`
	// Earlier are the items that were recorded before a reboot, until the action ends.
	Earlier []wire.ChangeItem `json:"earlier,omitempty"`
}

// Busy reports whether a change is in progress.
func (t *Tracker) Busy() bool { return t.Acting() || len(t.Open.Items) > 0 || t.Open.Reboots > 0 }

// Acting reports whether the change in progress belongs to an ordered action.
func (t *Tracker) Acting() bool { return t.Open.Action != wire.ActionLive }

// Observe returns the changes that have ended, without Seq and time. It changes no slice in place,
// so a copy of the Tracker stays valid.
func (t *Tracker) Observe(o Observation) (ended []wire.Change) {
	r, a := o.Report, o.Action
	switch {
	case r.Boot == "":
		return nil
	case t.Parts.Boot == "":
		t.start(o)
	}
	if a.Nonce != "" && a.Nonce != t.Action.Nonce {
		if a.Active { // it has only just begun, so the differences are older
			t.addDifferences(o)
			o.Packages = nil
		}
		ended = t.close(ended, o)
		t.Action = progress{Nonce: a.Nonce, Rollout: o.Order.Rollout, Generation: o.Order.Generation, Revert: a.Revert}
	}
	newFailure := a.Failure != "" && !t.Action.Failed
	unrecorded := a.Active || !t.Action.Ended || newFailure
	if a.Nonce != "" && unrecorded {
		t.followAction(o)
	}
	t.addDifferences(o)
	if t.complete(o) {
		ended = t.close(ended, o)
	}
	return ended
}

func (t *Tracker) start(o Observation) {
	a := o.Action
	t.Parts.follow(o.Report)
	t.Reached = t.Parts.Live
	t.Action = progress{Nonce: a.Nonce, Rollout: o.Order.Rollout, Generation: o.Order.Generation, Ended: !a.Active, Failed: a.Failure != ""}
	if o.Report.Phase == wire.PhaseFailed {
		t.Failed = o.Report.Generation
	}
}

// followAction makes the open change that of the action, and brings it up to date.
func (t *Tracker) followAction(o Observation) {
	a, c := o.Action, &t.Open
	c.Action, c.Rollout, c.Generation = a.Kind, t.Action.Rollout, t.Action.Generation
	c.Outcome, c.Detail = wire.ChangeApplied, a.Failure
	if a.Failure != "" {
		c.Outcome = wire.ChangeFailed
	} else if a.Revert {
		c.Outcome = wire.ChangeReverted
	}
	if b := o.Report.Rebooted.Value(); b.Nonce == a.Nonce {
		c.Way = b.Way
	}
	if t.Action.Ended || a.Active {
		return
	}
	c.Restarted, c.Downtime = a.Restarted, a.Downtime[:min(len(a.Downtime), wire.MaxServices)]
	if c.Way == wire.BootSoft && a.Done { // it keeps the boot ID
		c.Reboots = max(c.Reboots, 1)
	}
	if kind := unreported[a.Kind]; kind != "" && a.Done && !has(c.Items, kind) {
		t.add(wire.ChangeItem{Kind: kind, To: a.Object})
	}
}

// unreported are the parts whose version is in no report, so that only the action tells of a change.
var unreported = map[wire.Action]wire.ItemKind{wire.ActionModule: wire.ItemModule, wire.ActionReplace: wire.ItemImage}

func has(items []wire.ChangeItem, kind wire.ItemKind) bool {
	return slices.ContainsFunc(items, func(x wire.ChangeItem) bool { return x.Kind == kind })
}

func (t *Tracker) addDifferences(o Observation) {
	if o.Report.Boot != t.Parts.Boot {
		t.Open.Reboots++
	}
	t.Open.Items = slices.Clip(t.Open.Items)
	for _, x := range slices.Concat(o.Packages, t.Parts.follow(o.Report)) {
		t.add(x)
	}
}

func (t *Tracker) add(x wire.ChangeItem) {
	reverses := func(y wire.ChangeItem) bool {
		return !y.Undo && y.Kind == x.Kind && y.Name == x.Name && y.Arch == x.Arch && y.From == x.To && y.To == x.From
	}
	i := slices.IndexFunc(t.Open.Items, reverses)
	lostAtBoot := x.Kind == wire.ItemLive || x.Kind == wire.ItemVendor
	if i >= 0 && lostAtBoot && x.From == "" && t.Open.Reboots > 0 { // loading it again changes nothing
		t.Open.Items = slices.Concat(t.Open.Items[:i], t.Open.Items[i+1:])
		return
	}
	redoes := func(y wire.ChangeItem) bool {
		return y.Undo && y.Kind == wire.ItemPackage && y.Name == x.Name && y.Arch == x.Arch && y.From == x.To && y.To == x.From
	}
	// A revert may yet fail, and then installs the newer packages again.
	reverting := t.Acting() && t.Action.Revert && !slices.ContainsFunc(t.Open.Items, redoes) && !slices.ContainsFunc(t.Action.Earlier, redoes)
	x.Undo = reverting || i >= 0 || slices.ContainsFunc(t.Action.Earlier, reverses)
	t.Open.Items = append(t.Open.Items, x)
}

// complete reports whether the open change should be recorded now.
func (t *Tracker) complete(o Observation) bool {
	r := o.Report
	switch {
	case t.Acting() && o.Action.Active: // the host may never return from its reboot
		return o.Action.Booting && has(t.Open.Items, wire.ItemPackage)
	case t.Acting() && r.Generation != t.Action.Generation:
		return true
	case t.Open.Action == wire.ActionVendor && o.Action.Failure == "" && !levelKnown(r.Vendor):
		return false
	}
	switch r.Phase {
	case wire.PhaseApplying, wire.PhaseReverting, wire.PhasePerforming, wire.PhaseVerifying:
		return false
	default:
		return true
	}
}

// close appends the open change to ended, unless nothing has happened.
func (t *Tracker) close(ended []wire.Change, o Observation) []wire.Change {
	c := t.Open
	switch {
	case !t.Acting():
		t.attribute(&c, o)
	case o.Action.Active:
		t.Action.Earlier = slices.Concat(t.Action.Earlier, c.Items)
	default:
		t.Action.Ended, t.Action.Failed, t.Action.Earlier = true, c.Outcome == wire.ChangeFailed, nil
		c.Detail = cmp.Or(c.Detail, whyUndone(c.Items, o.Report.UpdateResult))
	}
	if t.Open = (wire.Change{}); t.Parts.Live == o.Order.Live {
		t.Reached = t.Parts.Live
	}
	if len(c.Items)+len(c.Restarted)+c.Reboots == 0 && c.Outcome != wire.ChangeFailed {
		return ended
	}
	if c.Reboots == 0 {
		c.Way = ""
	}
	c.Detail, _, _ = strings.Cut(c.Detail, "\n")
	c.Detail, c.Restarted = wire.Line(c.Detail, wire.MaxChangeDetail), c.Restarted[:min(len(c.Restarted), wire.MaxServices)]
	return append(ended, c)
}

// attribute finds the cause of a change outside of an action.
func (t *Tracker) attribute(c *wire.Change, o Observation) {
	r, d, live := o.Report, o.Order, has(c.Items, wire.ItemLive)
	c.Rollout, c.Generation = d.Rollout, d.Generation
	// An update that fails under a later order for a live patch has a result.
	liveFailed := r.Phase == wire.PhaseFailed && d.Action == wire.ActionLive && d.Live != "" && d.Live != t.Parts.Live && r.UpdateResult == nil
	preparing := d.Nonce != t.Action.Nonce && d.Nonce != r.Nonce && (d.Action == wire.ActionReboot || d.Action == wire.ActionPackages)
	switch {
	case liveFailed && (live || t.Failed != r.Generation):
		c.Outcome, c.Detail, t.Failed = wire.ChangeFailed, r.Reason, r.Generation
	case live && t.Parts.Live == d.Live && d.Live != t.Reached:
		c.Outcome = wire.ChangeApplied
	case has(c.Items, wire.ItemShield) && d.Lift != nil && len(d.Lift.Reverted) > 0:
		c.Outcome, c.Rollout = wire.ChangeReverted, d.Lift.Reverted[0]
	case preparing && c.Reboots == 0 && onlyKernelPackages(c.Items): // before it drains, the agent installs a named kernel and removes old ones
		c.Outcome, c.Action = wire.ChangeApplied, d.Action
	default:
		c.Outcome, c.Rollout, c.Generation = wire.ChangeObserved, "", 0
		if c.Reboots > 0 {
			c.Detail = r.LastBoot
		}
	}
}

func onlyKernelPackages(items []wire.ChangeItem) bool {
	return !slices.ContainsFunc(items, func(x wire.ChangeItem) bool {
		ofKernel := strings.HasPrefix(x.Name, "linux-") || strings.Contains(x.Name, "kernel")
		return x.Kind != wire.ItemPackage || !ofKernel
	})
}

// whyUndone returns why a host took a part of an update back, or "". result may be nil.
func whyUndone(items []wire.ChangeItem, result *wire.UpdateResult) string {
	if result == nil {
		return ""
	}
	for _, group := range result.LeftOut {
		for _, p := range group.Packages {
			if slices.ContainsFunc(items, func(x wire.ChangeItem) bool { return x.Undo && x.Name == p.Name }) {
				return "left out " + p.Name + ": " + cmp.Or(group.Detail, string(group.Code))
			}
		}
	}
	return ""
}
