package policy

import (
	"cmp"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/syntax"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/pattern"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/wire"
)

type rawRestarts struct {
	Never  []text       `yaml:"never" doc:"list of services that keep running, with the wildcards '*' and '?', such as 'postgresql*'. One that runs old code is a missing fix. Limit: 64"`
	Always []rawTrigger `yaml:"always" doc:"services to restart although afloat would not do so by default. 'never' wins over it, and so do the host's own rules. Limit: 64"`
}

type rawTrigger struct {
	Unit     text   `yaml:"unit" doc:"name or pattern of the service. Required"`
	Packages []text `yaml:"packages" doc:"list of packages, with wildcards. The service restarts whenever one of them changes. Default: whenever it may run old code"`
}

const restartsHint = `to exempt a service, write "restarts: {never: [UNIT]}"; to add one, "restarts: {always: [{unit: UNIT}]}"`

// UnmarshalNode implements syntax.Unmarshaler.
func (r *rawRestarts) UnmarshalNode(n *syntax.Node) error {
	type plain rawRestarts
	if n.Kind != syntax.Mapping {
		return n.Errorf("restarts takes the keys never and always: %s", restartsHint)
	}
	return syntax.Decode(n, (*plain)(r))
}

// UnmarshalNode implements syntax.Unmarshaler.
func (r *rawTrigger) UnmarshalNode(n *syntax.Node) error {
	type plain rawTrigger
	if n.Kind == syntax.Scalar {
		return n.Errorf("an entry of restarts.always needs the key unit: write {unit: %.80s}", n.Text)
	}
	return syntax.Decode(n, (*plain)(r))
}

// meansRestarts reports whether an unknown field is probably an attempt to say which services restart.
func meansRestarts(f syntax.Field) bool {
	key := strings.ToLower(f.Key)
	if key == string(Restart) {
		return f.Value.Kind == syntax.Mapping
	}
	return f.Key != "restarts" && strings.Contains(key, "restart")
}

// RestartsNeeded reports whether the target is "restart: needed".
func (t Target) RestartsNeeded() bool { return t.Action == Restart && t.Name == wire.Needed }

// RestartsServices reports whether the target can restart services, so that the agent compares the host before and after.
func (t Target) RestartsServices() bool {
	return t.Userspace() || t.Action == Reboot || t.Action == Kernel
}

// readRestarts runs after readPackages, whose exclusions are part of the rules.
func (p *Policy) readRestarts(d *document) error {
	p.Restarts.Excluded = p.Packages.Exclude
	r := &d.Restarts
	if len(r.Never)+len(r.Always) == 0 {
		return nil
	}
	units := slices.Clone(r.Never)
	for i, t := range r.Always {
		if t.Unit.s == "" {
			return cmp.Or(t.Packages...).errorf("entry %d of restarts.always has no unit: name the service to restart", i+1)
		}
		units = append(units, t.Unit)
	}
	switch updates := p.Target.Action == Packages || p.Target.CVE; {
	case !updates && !p.Target.RestartsNeeded():
		return units[0].errorf(`restarts applies only to target.packages, target.cve and the target "restart: needed"`)
	case len(r.Never) > restart.MaxRules:
		return r.Never[restart.MaxRules].errorf("restarts.never has too many entries (limit: %d)", restart.MaxRules)
	case len(r.Always) > restart.MaxRules:
		return r.Always[restart.MaxRules].Unit.errorf("restarts.always has too many entries (limit: %d)", restart.MaxRules)
	}
	for _, t := range units {
		if err := restart.CheckUnit(t.s); err != nil {
			hint := listHint(t.s)
			if strings.ContainsAny(t.s, `^$+\`) {
				hint = cmp.Or(pattern.Hint(t.s), hint)
			}
			return t.malformed("unit %.80q: %v%s", t.s, err, hint)
		}
	}
	for _, t := range r.Never {
		p.Restarts.Never = append(p.Restarts.Never, t.s)
	}
	for _, t := range r.Always {
		trigger, err := p.readTrigger(t)
		if err != nil {
			return err
		}
		p.Restarts.Always = append(p.Restarts.Always, trigger)
	}
	return nil
}

func (p *Policy) readTrigger(r rawTrigger) (restart.Trigger, error) {
	t := restart.Trigger{Unit: r.Unit.s}
	service := restart.Service{Unit: strings.TrimSuffix(t.Unit, ".service") + ".service"}
	switch never := slices.IndexFunc(p.Restarts.Never, service.Named); {
	case never >= 0:
		return t, r.Unit.errorf("%s is in restarts.always, but %q in restarts.never exempts it: remove one of them", t.Unit, p.Restarts.Never[never])
	case p.Packages.Then == packages.ThenNothing:
		return t, r.Unit.errorf(`restarts.always has no effect with "then: nothing", which restarts no service: remove one of them`)
	case len(r.Packages) > 0 && p.Target.RestartsNeeded():
		return t, r.Packages[0].errorf(`"restart: needed" changes no package: remove packages from this entry of restarts.always`)
	case len(r.Packages) > restart.MaxRules:
		return t, r.Packages[restart.MaxRules].errorf("the entry for %s has too many packages (limit: %d)", t.Unit, restart.MaxRules)
	}
	for _, name := range r.Packages {
		if err := restart.CheckPackage(name.s); err != nil {
			return t, name.malformed("package %.80q: %v%s", name.s, err, cmp.Or(pattern.Hint(name.s), listHint(name.s)))
		}
		t.Packages = append(t.Packages, name.s)
	}
	return t, nil
}
