package needs

import (
	"maps"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// Policy is a policy whose target is package updates.
type Policy struct {
	*policy.Policy
	// Recurs is set for a stored policy with a schedule. Any other installs no later updates.
	Recurs    bool
	Suspended bool
}

// Policies is a copy of the stored policies, and of those that rollouts were started from directly.
type Policies struct {
	stored []storedPolicy
	direct []*policy.Policy
}

type storedPolicy struct {
	text      string
	suspended bool
}

// PoliciesOf copies the policies. Of the rollouts with one name, only the newest counts.
func PoliciesOf(s *state.State) (out Policies) {
	seen := map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(s.Standing)) {
		seen[name], out.stored = true, append(out.stored, storedPolicy{s.Standing[name].Text, s.Standing[name].Suspended != ""})
	}
	for _, r := range slices.Backward(s.Rollouts()) {
		if p := r.Policy; p.Target.Action == policy.Packages && !seen[p.Name] {
			seen[p.Name], out.direct = true, append(out.direct, p)
		}
	}
	return out
}

// Parse returns the package policies. It is too slow for the event loop.
func (all Policies) Parse() (out []*Policy) {
	for _, stored := range all.stored {
		// The scheduler reports a policy that does not parse.
		if p, err := command.ParseStored(stored.text); err == nil && p.Target.Action == policy.Packages {
			out = append(out, &Policy{Policy: p, Recurs: !p.Schedule.Once(), Suspended: stored.suspended})
		}
	}
	for _, p := range all.direct {
		out = append(out, &Policy{Policy: p})
	}
	return out
}

// Runs reports whether the policy will install later updates by itself.
func (p *Policy) Runs() bool { return p.Recurs && !p.Suspended }

// intent is what a host's policies do with the update of one source package.
type intent struct {
	wanted      bool // by any policy
	scheduled   bool // by one that runs
	needsReboot bool // under each of those
	// excludedBy and suspendedIn name a policy that excludes it, and a suspended one that wants it.
	excludedBy, suspendedIn string
	// from is a policy that has to prove it first, if each policy that runs has one.
	from string
}

// source is the pending updates that were built from one source package. Policies take or exclude them together.
type source struct {
	installed        []string
	security, kernel bool
}

func (s *Situation) intents() map[string]intent {
	if len(s.Policies) == 0 {
		return nil
	}
	sources := map[string]source{}
	for i := range s.List.Updates {
		if u := &s.List.Updates[i]; u.Installed != "" {
			src := sources[sourceOf(u)]
			sources[sourceOf(u)] = source{append(src.installed, u.Name), src.security || s.Security[i], src.kernel || s.NoReboots && eligible.BringsKernel(u.Name)}
		}
	}
	out := make(map[string]intent, len(sources))
	for _, p := range s.Policies {
		named := map[string]bool{}
		for _, item := range p.Target.Names() {
			name, _, _ := strings.Cut(item, "=")
			named[name] = true
		}
		for name, src := range sources {
			in := out[name]
			in.add(p, src, named)
			out[name] = in
		}
	}
	return out
}

func (in *intent) add(p *Policy, src source, named map[string]bool) {
	if slices.ContainsFunc(src.installed, p.Packages.Excludes) {
		in.excludedBy = p.Name
		return
	}
	target := p.Target.Name
	if target != policy.AllUpdates && (target != policy.SecurityUpdates || !src.security) && !slices.ContainsFunc(src.installed, func(name string) bool { return named[name] }) {
		return
	}
	switch {
	case p.Runs():
		if !in.scheduled || p.Packages.From == "" {
			in.from = p.Packages.From
		}
		in.needsReboot = (in.needsReboot || !in.scheduled) && (src.kernel || p.Packages.Then == packages.ThenReboot)
		in.wanted, in.scheduled = true, true
	case p.Recurs:
		in.wanted, in.suspendedIn = true, p.Name
	default: // stored policies come first, and a rollout of the past does not overrule their exclusions
		in.wanted = in.wanted || in.excludedBy == ""
	}
}
