package remedy

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/syntax"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func scalar(text string) *syntax.Node { return &syntax.Node{Kind: syntax.Scalar, Text: text} }

func sequence(items ...*syntax.Node) *syntax.Node {
	return &syntax.Node{Kind: syntax.List, Items: items}
}

func scalars(texts []string) *syntax.Node {
	n := sequence()
	for _, text := range texts {
		n.Items = append(n.Items, scalar(text))
	}
	return n
}

// mapping returns a mapping of keys and scalars, which alternate.
func mapping(pairs ...string) *syntax.Node {
	n := &syntax.Node{Kind: syntax.Mapping}
	for pair := range slices.Chunk(pairs, 2) {
		put(n, pair[0], scalar(pair[1]))
	}
	return n
}

// put adds a key to a mapping unless its value is nil or empty, and returns the mapping.
func put(n *syntax.Node, key string, value *syntax.Node) *syntax.Node {
	if value != nil && len(value.Text)+len(value.Items)+len(value.Fields) > 0 {
		n.Fields = append(n.Fields, syntax.Field{Key: key, Value: value})
	}
	return n
}

// first returns the value of a key in the first policy that has it, or nil.
func (all guards) first(path ...string) (n *syntax.Node) {
	for _, g := range all {
		n = cmp.Or(n, g.key(path...))
	}
	return n
}

// union returns the distinct entries of a list in all policies.
func (all guards) union(path ...string) *syntax.Node {
	n, seen := sequence(), map[string]bool{}
	for _, g := range all {
		for _, item := range cmp.Or(g.key(path...), sequence()).Items {
			if text := string(item.Format()); !seen[text] {
				seen[text], n.Items = true, append(n.Items, item)
			}
		}
	}
	return n
}

// emergency reports whether a step has "urgency: emergency". A live patch always has: it disrupts nothing,
// and would otherwise be refused while another one rolls out.
func (p *planner) emergency(s *step) bool { return p.Emergency || !s.method.drains() }

// write returns the policy of a step.
func (p *planner) write(s *step, pace pace) string {
	pacing := s.guards.pacing(s.method)
	doc := mapping("name", p.subject.rolloutName(), "reason", cmp.Or(p.Reason, "afloat fix "+p.subject.name), "select", s.terms.String())
	put(doc, "target", p.target(s))
	if p.emergency(s) {
		put(doc, "urgency", scalar(string(policy.Emergency)))
	}
	if p.emergency(s) && s.method >= byVendor { // the revert of a vendor's live patch may reboot
		put(doc, "urgentRevert", scalar("false"))
	}
	writeRules(doc, s)
	put(doc, "checks", s.guards.union("checks"))
	gate := put(mapping(), "metrics", pacing.union("gate", "metrics"))
	if slices.ContainsFunc(pacing, func(g *guard) bool { return g.Gate.OnRevert == policy.RevertPause }) {
		put(gate, "onRevert", scalar(string(policy.RevertPause)))
	}
	put(doc, "gate", gate)
	put(doc, "timeouts", longestTimeouts(pacing))
	if s.method.drains() {
		put(doc, "silence", s.guards.first("silence"))
		put(doc, "errorBudget", pacing.first("errorBudget"))
	}
	put(doc, "fix", p.writeFix(s, pace))
	return string(put(doc, "waves", p.writeWaves(s, pace)).Format())
}

func (p *planner) target(s *step) *syntax.Node {
	switch s.method {
	case byLivePatch:
		if p.subject.liveCVE != "" {
			return mapping("cve", p.subject.liveCVE)
		}
		return mapping(string(policy.Live), p.subject.name)
	case byPartialShield:
		return mapping(string(policy.Shield), s.modules, "until", p.subject.name)
	case byVendor:
		return mapping(string(policy.Vendor), string(s.vendor))
	case byRestart:
		return mapping(string(policy.Restart), wire.Needed)
	case byUnitRestart:
		return mapping(string(policy.Restart), p.subject.name)
	case byReboot:
		return mapping(string(policy.Reboot), wire.Needed)
	case byForcedReboot:
		return mapping(string(policy.Reboot), wire.Always)
	default:
		options := policy.PackageOptions{Exclude: s.rules().Excluded}
		names := slices.DeleteFunc(slices.Clone(p.subject.targets), func(name string) bool {
			return p.subject.kind != manyUpdates && !packages.IsAdvisoryID(name) && options.Excludes(name)
		})
		return put(mapping(), string(policy.Packages), scalars(names))
	}
}

func (s *step) rules() restart.Rules { return s.guards.rules(strings.Split(s.overruled, ",")...) }

// writeRules adds the exclusions and restart rules.
func writeRules(doc *syntax.Node, s *step) {
	rules, then := s.rules(), packages.ThenRestart
	switch {
	case s.method == byKernelUpdate:
		then = packages.ThenReboot
	case s.method == byRestart:
		rules.Always = slices.DeleteFunc(rules.Always, func(t restart.Trigger) bool { return len(t.Packages) > 0 })
		rules.Never = appendNew(rules.Never, excludedUnits(s.hosts, rules)...)
	case s.method != byUpdate:
		return
	case s.guards.restartsNothing() != nil:
		then, rules.Always = packages.ThenNothing, nil
	}
	if s.method.updates() {
		put(doc, "packages", put(mapping("then", string(then)), "exclude", scalars(rules.Excluded)))
	}
	always := sequence()
	for _, t := range rules.Always {
		always.Items = append(always.Items, put(mapping("unit", t.Unit), "packages", scalars(t.Packages)))
	}
	put(doc, "restarts", put(put(mapping(), "never", scalars(rules.Never)), "always", always))
}

// excludedUnits returns the services of excluded packages. A policy that only restarts has no packages.exclude to spare them.
func excludedUnits(hosts []*host, rules restart.Rules) (units []string) {
	without, seen := restart.Rules{Never: rules.Never, Always: rules.Always}, map[*wire.Services]bool{}
	for _, h := range hosts {
		if seen[h.Report.Services] {
			continue
		}
		seen[h.Report.Services] = true
		spared := without.Protected(h.Report.Services.List())
		for _, unit := range rules.Protected(h.Report.Services.List()) {
			service := serviceOf(h, unit)
			wanted := slices.ContainsFunc(rules.Always, func(t restart.Trigger) bool { return service.Named(t.Unit) })
			if !wanted && !slices.Contains(spared, unit) {
				units = appendNew(units, unit)
			}
		}
	}
	return units
}

func longestTimeouts(all guards) *syntax.Node {
	if all.first("timeouts") == nil {
		return nil
	}
	var t policy.Timeouts
	for _, g := range all {
		o := g.Timeouts
		t = policy.Timeouts{Silent: max(t.Silent, o.Silent), Stuck: max(t.Stuck, o.Stuck), Drain: max(t.Drain, o.Drain), Boot: max(t.Boot, o.Boot)}
	}
	return mapping("silent", t.Silent.String(), "stuck", t.Stuck.String(), "drain", t.Drain.String(), "boot", t.Boot.String())
}

func (p *planner) writeFix(s *step, pace pace) *syntax.Node {
	fix, limits := mapping("subject", p.subject.name), sequence()
	if p.Within > 0 {
		put(fix, "within", scalar(p.Within.String()))
	}
	for _, l := range s.limits {
		n := mapping()
		if l.from != nil {
			put(n, "policy", scalar(l.from.Name))
		}
		put(n, "select", scalar(terms(l.hosts.Terms()).String()))
		switch {
		case !l.rate.Zero():
			put(n, "rate", l.from.key("rate"))
		case l.written():
			put(n, "unavailable", l.from.key("unavailable"))
		default:
			put(n, "default", scalar(strconv.Itoa(l.parallel(pace))))
		}
		limits.Items = append(limits.Items, n)
	}
	spares := sequence()
	for _, g := range s.spares {
		spares.Items = append(spares.Items, mapping("policy", g.Name, "select", g.hosts().String()))
	}
	put(fix, "follows", scalars(s.guards.names()))
	return put(put(fix, "spares", spares), "limits", limits)
}

func (p *planner) writeWaves(s *step, pace pace) *syntax.Node {
	n, soak := sequence(), pace.soak
	factor := time.Duration(1)
	if p.emergency(s) {
		factor = 4 // an emergency cuts soaks to a quarter
	}
	add := func(name, key, value string) {
		n.Items = append(n.Items, mapping("name", name, key, value, "soak", policy.Span(factor*soak)))
	}
	for _, w := range s.before {
		add("", "select", w.selector)
	}
	total := 0
	for i, size := range pace.sizes[:max(0, len(pace.sizes)-1)] {
		total += size
		name := fmt.Sprintf("first %d", total)
		if i == 0 {
			name = "canary"
		}
		add(name, "size", strconv.Itoa(size))
	}
	if pace.hurried {
		soak = heartbeat
	}
	add("all", "size", "100%")
	for _, w := range s.after {
		add("", "select", w.selector)
	}
	return n
}
