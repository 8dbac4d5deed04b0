package view

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/signals"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func signal(s signals.Subject) api.Signal {
	return api.Signal{Kind: string(s.Kind), Unit: s.Unit, Name: s.Name}
}

// HostSeen converts what a host has seen to work, or nil.
func HostSeen(s *wire.Seen) *api.HostSeen {
	if s == nil {
		return nil
	}
	return &api.HostSeen{Nonce: s.Nonce, Working: each(s.Working, signal), More: s.More, Unchecked: s.Unchecked, Untested: s.Untested,
		Workloads: api.RevivedWorkloads(s.Workloads), PolicyChecks: s.PolicyChecks}
}

func hostHint(h signals.Hint) api.HostHint {
	return api.HostHint{Signal: signal(h.Subject), Nonce: h.Nonce, Detail: h.Detail, Errors: h.Errors, Suspects: PackageVersions(h.Suspects)}
}

// rolloutSeen converts the counts of a rollout. It returns nil if there are none.
func rolloutSeen(s rollout.Seen) *api.RolloutSeen {
	if s.Equal(&rollout.Seen{}) {
		return nil
	}
	return &api.RolloutSeen{PolicyChecks: s.PolicyChecks, Unknown: s.Unknown, Truncated: s.Truncated,
		Working: each(s.Working, func(x rollout.SignalHosts) api.SignalHosts {
			return api.SignalHosts{Kind: string(x.Kind), Name: x.Name, Hosts: x.Hosts}
		}),
		Unchecked: each(s.Unchecked, func(u rollout.UnitHosts) api.UnitHosts { return api.UnitHosts{Unit: u.Unit, Hosts: u.Hosts} }),
	}
}

func rolloutHint(x explain.Hint) api.RolloutHint {
	names := func(all []packages.Release) []string {
		return each(all, func(r packages.Release) string { return string(r) })
	}
	out := api.RolloutHint{Signal: signal(x.Subject), Since: x.Since.UTC(), Hosts: x.Names, Detail: x.Detail, Errors: x.Errors,
		Suspects: names(x.Suspects), Shared: x.Shared, Held: names(x.Held), Undo: x.Undo()}
	if out.Hosts == nil {
		out.Hosts = HostIDs(x.Hosts)
	}
	if x.Holds() {
		out.HeldUntil = x.Until.UTC()
	}
	return out
}

// AddCheck says how to check a service that no signal covers.
const AddCheck = `to add a check, put "checks: [http: http://localhost:8080/healthz]" in the policy`

// SeenRows describes what was seen to work after the updates of a rollout, and what nothing checked. s may be nil.
func SeenRows(s *api.RolloutSeen) (rows []ServiceRow) {
	if s == nil {
		return nil
	}
	add := func(outcome, name string, hosts int) {
		i := slices.IndexFunc(rows, func(r ServiceRow) bool { return r.Outcome == outcome && r.Hosts == hosts })
		if i < 0 {
			i, rows = len(rows), append(rows, ServiceRow{Outcome: outcome, Hosts: hosts})
		}
		rows[i].Units = append(rows[i].Units, name)
	}
	for _, u := range slices.SortedStableFunc(slices.Values(s.Unchecked), func(a, b api.UnitHosts) int { return b.Hosts - a.Hosts }) {
		add("restarted but not checked", unitLabel(u.Unit), u.Hosts)
	}
	if s.Unknown > 0 {
		rows = append(rows, ServiceRow{Outcome: "unknown", Why: "the agent is too old to report what works", Hosts: s.Unknown})
	}
	if s.PolicyChecks > 0 {
		rows = append(rows, ServiceRow{Outcome: "passed the policy's checks", Hosts: s.PolicyChecks})
	}
	for _, x := range slices.SortedStableFunc(slices.Values(s.Working), func(a, b api.SignalHosts) int { return b.Hosts - a.Hosts }) {
		if signals.Kind(x.Kind) != signals.Answer {
			x.Name += " (" + x.Kind + ")"
		}
		add("seen to work", x.Name, x.Hosts)
	}
	return rows
}

func subject(s api.Signal) signals.Subject {
	return signals.Subject{Kind: signals.Kind(s.Kind), Unit: s.Unit, Name: s.Name}
}

// HintText gives the hosts and the evidence of a hint.
func HintText(x api.RolloutHint) string {
	hosts := humanize.List(x.Hosts, 3, len(x.Hosts))
	if len(x.Hosts) >= rollout.MaxHintHosts {
		hosts = fmt.Sprintf("%s and at least %d more", strings.Join(x.Hosts[:3], ", "), len(x.Hosts)-3)
	}
	return hosts + ": " + rollout.Hint{Subject: subject(x.Signal), Detail: x.Detail}.Evidence()
}

// HintEffect names the suspects of a hint, and what has become of them.
func HintEffect(x api.RolloutHint, zone *time.Location) string {
	text, held := "suspected: "+humanize.List(x.Suspects, 3, len(x.Suspects)), humanize.List(x.Held, 3, len(x.Held))
	switch {
	case x.Shared:
		return text + "; a host without that update has the hint too"
	case !x.HeldUntil.IsZero():
		return text + "; other hosts wait for " + held + " until " + humanize.Time(x.HeldUntil.In(zone))
	case held != "":
		return text + "; the hold of " + held + " has ended"
	}
	return text + "; nothing was undone or held"
}

// SeenLines describes what was seen to work after a host's last update, and what nothing checked. r may be nil.
func SeenLines(r *api.Report) (lines []string) {
	if r == nil || r.Seen == nil {
		return nil
	}
	s := r.Seen
	for _, line := range (signals.Seen{Working: each(s.Working, subject), More: s.More}).Lines() {
		lines = append(lines, "seen to work: "+line)
	}
	add := func(what string, names []string) {
		if len(names) > 0 {
			lines = append(lines, what+": "+strings.Join(names, ", "))
		}
	}
	add("stopped by the update, and started again", s.Workloads.Started)
	add("ended during a restart, and not started again", s.Workloads.Ended)
	add("restarted without its configuration test, which gave no result", s.Untested)
	switch {
	case s.PolicyChecks:
		lines = append(lines, "passed the policy's checks")
	case len(s.Unchecked) > 0:
		add("restarted but not checked", s.Unchecked)
		lines = append(lines, AddCheck)
	}
	return lines
}

// HintLines describes the hints that a host reports, with indented details. r may be nil.
func HintLines(r *api.Report) (lines []string) {
	if r == nil {
		return nil
	}
	for _, x := range r.Hints {
		lines = append(lines, rollout.Hint{Subject: subject(x.Signal), Detail: x.Detail}.Evidence())
		for line := range strings.Lines(x.Errors) {
			lines = append(lines, "  log: "+strings.TrimSpace(line))
		}
		if len(x.Suspects) > 0 {
			names := each(x.Suspects, func(p api.PackageVersion) string { return p.Name + "=" + p.Version })
			lines = append(lines, fmt.Sprintf(`  suspected: %s; to take it back, run "afloat undo %s"`, humanize.List(names, 3, len(names)), x.Suspects[0].Name))
		}
	}
	return lines
}
