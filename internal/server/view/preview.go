package view

import (
	"cmp"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/engine/tally"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// PlanOf plays a policy ahead on the hosts. takes is how long a host is out, 0 for as long as others were.
// remedies are what the server knows of the hosts: see api.PolicyCheck. stored are the limits of stored policies.
func PlanOf(p *policy.Policy, hosts []api.Host, remedies map[string]api.Remedy, takes time.Duration, took []api.ActionDurations, from time.Time, stored ...*policy.Limits) Plan {
	return PlanInput{p, hosts, api.PolicyCheck{Remedies: remedies}, takes, took, from, stored}.Plan()
}

func (in PlanInput) ofTarget() Plan {
	p, hosts, remedies, takes, took, from, stored := in.Policy, in.Hosts, in.Check.Remedies, in.Takes, in.Took, in.From, in.Limits
	out, all, unfit := Plan{Unbound: plan.UnboundBy(p, labels(hosts))}, in.work(), 0
	for i, h := range hosts {
		if !p.Select.Matches(selectable(h)) {
			continue
		}
		r := remedies[h.ID]
		all[i].Harmless = !p.Target.Disrupts() && r.Does != api.ActionReboot
		switch why, code, blocked := leftOutLines(p, h, r); {
		case why != "": // it still counts in the budgets
			out.Rest, all[i].Done, all[i].Unfit = grouped(out.Rest, why, code, h.Name), true, code != reason.PackageBlocked && code != reason.PackageUnproven
			if unfit++; blocked {
				out.Blocked++
			}
		case r.LeftOut:
			out.Rest, all[i].Done = grouped(out.Rest, r.Not, reason.Code(r.Code), h.Name), true
		case r.Covered:
			out.Already, all[i].Done = out.Already+1, true
		case r.Does == api.ActionReboot:
			out.Fallback = grouped(out.Fallback, fallback(p, r), "", h.Name)
			all[i].Takes = cmp.Or(takes, usual(policy.Target{Action: policy.Kernel}, h, took))
		case r.Note != "":
			out.MayReject = grouped(out.MayReject, r.Note, "", h.Name)
		}
	}
	out.Foreseen = Ahead(p.Under(stored), all, from)
	out.LateReboots = explain.FrozenDebt(p, all, out.Forecast, from, stored...)
	out.Hosts -= unfit
	if !p.Deadline.IsZero() {
		out.Against = &Against{Remedies: []Left{}, Earliest: from.Add(out.Done), Exposed: unfit + out.Left, Deadline: p.Deadline}
	}
	return out
}

// fallback describes what a host gets in place of a live patch. Older servers send no reason.
func fallback(p *policy.Policy, r api.Remedy) string {
	text := "reboot into " + cmp.Or(p.FallbackKernel, "the boot loader's default kernel")
	if r.Note == "" {
		return text
	}
	return text + ", because " + r.Note
}

// Selected counts the hosts that a selector matches.
func Selected(s fleet.Selector, hosts []api.Host) (n int) {
	for _, h := range hosts {
		if s.Matches(selectable(h)) {
			n++
		}
	}
	return n
}

// Foreseen is a forecast with what it leaves of the capacity.
type Foreseen struct {
	explain.Forecast
	Budgets  []explain.Peak `json:"budgets,omitempty"`
	Services []explain.Low  `json:"services,omitempty"`
}

// Ahead plays a policy ahead on hosts, real or not.
func Ahead(p *policy.Policy, hosts []plan.Work, from time.Time) Foreseen {
	f := explain.Ahead(p, hosts, from)
	return Foreseen{f, explain.Peaks(p, hosts, f), explain.Lows(p, hosts, f)}
}

// Plan is the forecast and who has no part in it.
type Plan struct {
	Foreseen
	// Run is set if the plan is that of a stored policy's next run.
	Run *api.PlannedRun `json:"run,omitempty"`
	// Starts is when the first host starts, and Ends when the last soak is over. Each is zero if that never happens.
	Starts time.Time `json:"starts,omitzero"`
	Ends   time.Time `json:"ends,omitzero"`
	// Assumed is the time per host, if no host has performed the action yet.
	Assumed time.Duration `json:"assumed_ns,omitempty"`
	// Changes are the hosts that start, by their package updates or else the target.
	Changes []Left         `json:"changes,omitempty"`
	Against *Against       `json:"cve,omitempty"`
	Rest    []Left         `json:"not_counted,omitempty"`
	Unbound []plan.Unbound `json:"unbound,omitempty"`
	Hot     []string       `json:"hot,omitempty"`
	// Blocked counts the hosts of Rest that are known to refuse the target, and Already the
	// hosts of the forecast that have it.
	Blocked int `json:"blocked,omitempty"`
	Already int `json:"already,omitempty"`
	// Fallback are the hosts of the forecast that get the policy's fallback, and MayReject those whose
	// kernel enforces module signatures and is not known to trust the bundle's.
	Fallback  []Left `json:"fallback,omitempty"`
	MayReject []Left `json:"may_reject,omitempty"`
	// Packages is what a rollout of package updates would install.
	Packages *api.PackagePlan `json:"packages,omitempty"`
	// Restarts says which units would restart, and which would keep old code.
	Restarts *api.RolloutRestarts `json:"restarts,omitempty"`
	// Reboots says how hosts would reboot, if the policy allows kexec or soft reboots.
	Reboots []api.PlannedReboot `json:"reboots,omitempty"`
	// Untested are the bundles of the rollout that had no boot test.
	Untested []UntestedBundle `json:"no_boot_test,omitempty"`
	// ErrorBudget is the policy's error budget now. The forecast assumes that it suffices.
	ErrorBudget *api.ErrorBudget `json:"error_budget,omitempty"`
	// LateReboots is set if a freeze would push the reboots after a live patch past their deadline.
	LateReboots string `json:"late_reboots,omitempty"`
	// Refused is why the rollout could not start now, nil if it could.
	Refused *api.ErrorResponse `json:"refused,omitempty"`
}

func selectable(h api.Host) fleet.Labels {
	if h.Facts == nil { // the labels may include them already
		return h.Labels
	}
	return fleet.Labels(h.Labels).WithFacts(fleet.FactsOf(h.Facts))
}

func labels(hosts []api.Host) iter.Seq[fleet.Labels] {
	return func(yield func(fleet.Labels) bool) {
		for _, h := range hosts {
			if !yield(selectable(h)) {
				return
			}
		}
	}
}

// Left are hosts that no rollout would take as they are now.
type Left struct {
	Why   string      `json:"why"`
	Code  reason.Code `json:"code,omitempty"`
	Hosts []string    `json:"hosts"`
}

// Concerned selects the hosts that the forecast needs: budgets count hosts that
// the policy does not select, too.
func Concerned(p *policy.Policy, stored []*policy.Limits) string {
	if len(p.Budgets)+len(stored) > 0 {
		return ""
	}
	return p.Select.String()
}

// leftOutLines returns why a selected host is not in the forecast, or "" if it is. blocked is false for
// hosts that may yet take the target by themselves, and for those that no rollout is meant for.
// It asks the first rules of admission itself, because the server's remedies may be missing.
func leftOutLines(p *policy.Policy, h api.Host, r api.Remedy) (why string, code reason.Code, blocked bool) {
	seen := readinessOf(h)
	switch {
	case eligible.Agentless(seen) != nil:
		return "no agent: reboots are coordinated through FleetLock", reason.NoAgent, false
	case h.Report == nil:
		return "never seen", reason.HostOffline, false
	case r.Covered && h.Silent: // its last report does not show what it needs now
		return "offline", reason.HostOffline, false
	case r.Covered:
		return "", "", false
	}
	switch b := eligible.NotReady(seen, &p.Target, false); {
	case b == nil:
		return r.Not, reason.Code(r.Code), r.Not != "" && !r.Offline
	case b.Code == reason.ObserveMode && h.Mode != api.ModeAct:
		return "kept in observe mode by the server", b.Code, false
	default:
		return tally.Brief(b, seen), b.Code, true
	}
}

// readinessOf returns as much of a host's status as eligible.NotReady needs.
func readinessOf(h api.Host) *inventory.HostStatus {
	seen := &inventory.HostStatus{Labels: h.Labels, Mode: fleet.Mode(h.Mode)}
	if r := h.Report; r != nil {
		seen.Report = wire.Report{Mode: fleet.Mode(r.Mode), Stopped: r.Stopped, Blind: r.Blind}
	}
	return seen
}

func work(p *policy.Policy, hosts []api.Host, takes time.Duration, took []api.ActionDurations) []plan.Work {
	out := make([]plan.Work, len(hosts))
	for i, h := range hosts {
		out[i] = plan.Work{Labels: selectable(h), Takes: takes, Out: h.Silent, Observer: h.Mode != api.ModeAct}
		if r := h.Report; r != nil && !inAction(r) {
			out[i].Out, out[i].Failing = h.Silent || r.Out, r.Going != "" || r.Health == string(wire.HealthFailing)
		}
		if takes == 0 {
			out[i].Takes = usual(p.Target, h, took)
		}
	}
	return out
}

// inAction reports whether a host is out of service only until an action ends.
func inAction(r *api.Report) bool {
	_, acting := inventory.ActionPhase(wire.Phase(r.Phase))
	return acting
}

// usual is how long a host is out for the policy's target, as others of its class of
// hardware were. Where none was, its own last boot counts if that took longer than most.
func usual(target policy.Target, h api.Host, took []api.ActionDurations) time.Duration {
	kind := target.Kind()
	for _, t := range took {
		if target.Disrupts() && t.Action == api.Action(kind.Action) && t.Hardware == h.Labels["hardware"] && t.Hosts > 0 {
			return time.Duration(t.P90S * float64(time.Second))
		}
	}
	if kind.Takes != 0 {
		return kind.Takes
	}
	if h.Report != nil {
		return max(state.UsualBoot, h.Report.BootTook())
	}
	return state.UsualBoot
}

// Shortfall describes the hosts that are known not to get the target, or returns "" if there are
// none. Offline hosts may return, so they count only if there is no other host.
func (p Plan) Shortfall() string {
	var parts []string
	switch {
	case p.Against != nil && p.Against.Exposed > p.Left:
		parts = append(parts, fleet.Count(p.Against.Exposed-p.Left)+" would stay exposed")
	case p.Blocked > 0:
		text, skipped := fleet.Count(p.Blocked)+" cannot be changed", 0
		for _, group := range p.Rest {
			skipped += len(group.Hosts)
		}
		if skipped > p.Blocked {
			text += fmt.Sprintf(", of %d that are skipped", skipped)
		}
		parts = append(parts, text)
	case p.Hosts == 0:
		parts = append(parts, "no selected host is available")
	}
	if p.Stuck != "" {
		parts = append(parts, fmt.Sprintf("%s can never start: %s", fleet.Count(p.Left), p.Stuck))
	}
	return strings.Join(parts, "; ")
}
