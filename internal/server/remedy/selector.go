package remedy

import (
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// The labels that every host has.
const nameLabel, idLabel = "name", "host"

// maxListBytes keeps a list of hosts well below the size limit of a policy.
const maxListBytes = policy.MaxNew / 2

type terms []fleet.Term

func (all terms) String() string {
	var texts []string
	for _, t := range all {
		texts = appendNew(texts, t.String())
	}
	return strings.Join(texts, ",")
}

func (all terms) with(more ...fleet.Term) terms { return slices.Concat(all, more) }

// labels returns the terms that a budget may use.
func (all terms) labels() terms {
	return slices.DeleteFunc(slices.Clone(all), func(t fleet.Term) bool { return fleet.IsFact(t.Key) })
}

// stable returns the terms that a change of the host cannot make false.
func (all terms) stable() terms {
	return slices.DeleteFunc(slices.Clone(all), func(t fleet.Term) bool { return fleet.IsFact(t.Key) && !fleet.StableFact(t.Key) })
}

func (all terms) selector() fleet.Selector {
	sel, _ := fleet.ParseSelector(all.String()) // each term comes from a valid selector
	return sel
}

func (all terms) filter(hosts []*host) []*host {
	sel := all.selector()
	return slices.DeleteFunc(slices.Clone(hosts), func(h *host) bool { return !sel.Matches(h.Labels) })
}

func negate(t fleet.Term) fleet.Term {
	t.Op = map[fleet.Op]fleet.Op{fleet.OpIn: fleet.OpNotIn, fleet.OpNotIn: fleet.OpIn, fleet.OpExists: fleet.OpNotExists, fleet.OpNotExists: fleet.OpExists}[t.Op]
	return t
}

// split returns the steps of a group, with selectors that match no host which must not get its rollout.
// They use labels as far as possible, so that hosts which return or join get the fix too, and list the rest.
// A selector is how JSON, budgets and local blocks name a rollout's hosts, so it must be exact for the present ones.
func (p *planner) split(g *group) (steps []*step) {
	s := step{group: *g, terms: p.Select.Terms()}
	if g.method == byLivePatch && p.subject.kind != anAdvisory && p.out.Others == 0 { // for an advisory, other hosts would get the remedy of only one CVE
		return []*step{&s}
	}
	for _, x := range g.guards {
		s.terms = s.terms.with(x.hosts()...)
	}
	others := p.outsiders(g, s.terms.filter(p.hosts))
	for _, t := range p.separators() {
		not := terms{negate(t)}
		if rest := not.filter(others); len(rest) < len(others) && len(not.filter(g.hosts)) == len(g.hosts) {
			s.terms, others = s.terms.with(not...), rest
		}
	}
	s.cell = s.terms
	// A named unit or a forced reboot would also hit each host that joins later.
	open := g.method != byUnitRestart && g.method != byForcedReboot
	key := p.listKey()
	perList := maxListBytes / (1 + len(slices.MaxFunc(p.hosts, func(a, b *host) int { return len(a.Labels[key]) - len(b.Labels[key]) }).Labels[key]))
	if open && len(others) <= perList && (len(others) < len(g.hosts) || len(others) <= maxNames) {
		if len(others) > 0 {
			s.terms = s.terms.with(negate(listOf(key, others)))
		}
		s.spares = p.spared(g)
		return []*step{&s}
	}
	for hosts := range slices.Chunk(g.hosts, perList) {
		part := s
		part.hosts, part.terms = hosts, s.terms.with(listOf(key, hosts))
		steps = append(steps, &part)
	}
	return steps
}

// spared returns the stored policies whose hosts must not get the rollout of a group, because it lacks their safeguards.
// The engine checks that for the hosts that join later.
func (p *planner) spared(g *group) guards {
	return p.stored.where(func(x *guard) bool {
		return x.restricts() && !slices.Contains(g.guards, x) && len(x.hosts().filter(g.hosts)) == 0
	})
}

// hosts returns the terms by which a host stays in a policy while it is changed.
func (g *guard) hosts() terms { return terms(g.Select.Terms()).stable() }

// outsiders returns those of some hosts that the rollout of a group must not select.
func (p *planner) outsiders(g *group, hosts []*host) []*host {
	members := map[*host]bool{}
	for _, h := range g.hosts {
		members[h] = true
	}
	return slices.DeleteFunc(hosts, func(h *host) bool {
		c := p.choices[h]
		// An update changes only the hosts on which it is pending. A restart or a reboot also serves other needs.
		untouched := g.method.updates() && len(p.pendingOn(h)) == 0 || c == choice{} && p.subject.kind >= allReboots
		taken := slices.ContainsFunc(p.underway, func(u *underway) bool { return p.repeats(u) && u.Rollout.Policy.Select.Matches(h.Labels) })
		harmless := (c == g.choice || untouched) && !taken && slices.Equal(p.stored.of(h), g.guards)
		return members[h] || harmless
	})
}

// repeats reports whether a rollout is an unfinished one of the same fix.
func (p *planner) repeats(u *underway) bool {
	return p.subject.fixedBy(u.Rollout) && u.Rollout.Phase != rollout.PhaseComplete
}

// separators returns the terms whose negation may tell the hosts of one step from the others.
func (p *planner) separators() (all terms) {
	for _, g := range p.stored {
		all = append(all, g.Select.Terms()...)
	}
	for _, u := range p.underway {
		if p.repeats(u) {
			all = append(all, u.Rollout.Policy.Select.Terms()...)
		}
	}
	return all.stable()
}

// listKey returns the label by which hosts are listed: their names, unless one is ambiguous or cannot be written.
func (p *planner) listKey() string {
	seen := map[string]bool{}
	for _, h := range p.hosts {
		name := h.Labels[nameLabel]
		if seen[name] || !fleet.PlainName(name) {
			return idLabel
		}
		seen[name] = true
	}
	return nameLabel
}

func listOf(key string, hosts []*host) fleet.Term {
	t := fleet.Term{Key: key, Op: fleet.OpIn}
	for _, h := range hosts {
		t.Values = append(t.Values, h.Labels[key])
	}
	return t
}
