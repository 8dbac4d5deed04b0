package agent

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/executor"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// crashAge is how long crash evidence is reported.
const crashAge = 7 * 24 * time.Hour

// publish hands the link what the host is now; it sends it if it has changed.
func (a *Agent) publish(ctx context.Context) {
	a.refusals = slices.DeleteFunc(a.refusals, func(r wire.Refusal) bool { return a.link.Told(r.ID) })
	o, now := a.host.Observe(a.host.Journal.State)
	r := Describe(a.host.Journal.State, o, now, a.last)
	r.Shield, r.Rebooted = a.host.Shield(), a.host.Rebooted()
	a.refreshModules(r.Shield)
	if u := a.updates.Load(); u != nil {
		r.Facts, r.Pending, r.BootS, r.Modules = u.facts, u.pending, u.boot.Round(time.Second).Seconds(), u.modules
		if r.BootWays = u.ways; a.host.SettledSince(u.at) {
			r.Pending = wire.Pending{}
		}
		if !a.listed {
			r.Modules.Loaded = nil
		}
	}
	if role := a.role.Load(); role != nil {
		r.Facts.Role = *role
	}
	if b := a.busy.Load(); b != nil {
		r.Busy = *b
	}
	r.ModuleTrust, r.SelfCheck = a.trust.Load(), a.checked.Load()
	r.PublisherKeys = a.host.PublisherKeys()
	r.OrderKey = bundle.KeyID(a.link.OrderKey())
	r.PolicyChecks, r.GuardsReverts = a.host.PolicyChecks(), true
	r.DrainStops = a.stops.Find(a.o.Config)
	r.Health = a.health.report(&r)
	if a.o.Vendor != nil {
		r.Vendor = a.o.Vendor.Status()
	}
	r.Down = cmp.Or(r.Down, a.host.DownAfterRevert())
	if a.withholdsLogs() {
		r.UpdateResult = withoutLogs(r.UpdateResult)
		for i := range r.Troubles {
			r.Troubles[i].UnitLog = withheld(r.Troubles[i].UnitLog, unitLogWithheld)
		}
		for i := range r.Hints {
			r.Hints[i].Errors = withheld(r.Hints[i].Errors, "(withheld; see the service's log on the host)")
		}
	}
	r.History = &wire.History{} // addUpdates leaves room for it
	a.addServices(&r)
	a.addUpdates(&r)
	a.addHistory(ctx, &r, o.Update.Busy)
	a.tellMetrics(r)
	a.link.Report(r, a.head())
}

// head is who reports: the link copies these fields and no others. What a host is
// belongs into Describe.
func (a *Agent) head() wire.Report {
	return wire.Report{
		Version: wire.Version, Host: a.id.Host, Agent: a.o.Version,
		Name: a.o.Settings.Hostname(), Labels: a.o.Settings.Labels, Refusals: a.refusals,
	}
}

// Describe says in a Report what a host is, as far as journal, kernel and the
// last action tell.
func Describe(j converge.Journal, o converge.Observed, now time.Duration, last converge.Action) wire.Report {
	j = j.WithoutLocalOrder()
	order, _ := j.Target()
	r := wire.Report{
		Kernel: o.Kernel, Boot: o.Boot, UptimeS: now.Seconds(),
		Mode: converge.Mode(j.Desired, o.Ceiling), Stopped: o.Stopped,
		Epoch: j.Epoch, Generation: j.Desired.Generation,
		Phase: last.Phase, Reason: last.Reason, Crashes: j.Recent(time.Now().Add(-crashAge)),
		Nonce: j.LastExecuted, LastBoot: j.LastBoot, Out: o.Out, Abilities: o.Abilities, Kinds: executor.Kinds(), Unable: o.Unable, Blind: o.Blind, RetiredBytes: o.Retired,
	}
	if r.Phase == "" {
		r.Phase = wire.PhaseWaiting
	}
	r.UpdateResult, r.Code = j.Outcome(&o, last)
	r.Restarts, r.Down, r.Troubles = j.Restarts(), j.Down(&o, last), j.Troubles(&o)
	r.Hints, r.Seen = wire.FitHints(o.Update.Hints), j.Seen()
	if order.Local != 0 {
		r.Reason = strings.TrimSuffix("local override by the host's administrator: "+r.Reason, ": ")
	}
	if j.Ending != nil && j.Ending.Order == order {
		r.ApplyMS, r.UnpatchedMS = j.Ending.MS, j.Ending.UnpatchedMS
	}
	for _, p := range o.Patches {
		r.Live = append(r.Live, livePatch(j, p))
	}
	return r
}

func livePatch(j converge.Journal, p converge.Patch) wire.LivePatch {
	out := wire.LivePatch{Name: p.Name, Enabled: p.Enabled, Transition: p.Transition, Partial: p.Partial}
	for _, patch := range j.Loaded {
		if patch.Module == p.Name {
			out.Bundle = patch.Digest
			out.Proven = j.Kept != nil && j.Kept.Digest == patch.Digest && j.Kept.Proven && patch.Applied != 0
		}
	}
	return out
}
