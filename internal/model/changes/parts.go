package changes

import (
	"cmp"
	"maps"
	"slices"

	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// parts is what a host's reports have last shown. A report that does not know a part leaves it as it is.
type parts struct {
	Boot   string        `json:"boot"`
	Kernel string        `json:"kernel,omitempty"`
	Live   bundle.Digest `json:"live,omitempty"`
	// Level and Blocked are nil until they are known.
	Level   *string  `json:"level,omitempty"`
	Blocked []string `json:"blocked"`
}

// blocked is the version of a module that a shield blocks.
const blocked = "blocked"

func levelKnown(v *wire.Vendor) bool { return v != nil && (v.Level != "" || v.Error == "") }

// follow takes a report in, and returns the differences.
func (p *parts) follow(r *wire.Report) (items []wire.ChangeItem) {
	step := func(kind wire.ItemKind, name, from, to string) {
		if from != to {
			items = append(items, wire.ChangeItem{Kind: kind, Name: name, From: from, To: to})
		}
	}
	if release := r.Kernel.Release; release != "" {
		step(wire.ItemKernel, "", cmp.Or(p.Kernel, release), release)
		p.Kernel = release
	}
	if live, settled := livePatch(r); settled {
		step(wire.ItemLive, "", string(p.Live), string(live))
		p.Live = live
	}
	if v := r.Vendor; levelKnown(v) {
		if p.Level != nil {
			step(wire.ItemVendor, string(v.Name), *p.Level, v.Level)
		}
		p.Level = new(v.Level)
	} else if v != nil && !v.Active && p.Level == nil {
		p.Level = new("")
	}
	if p.Boot = r.Boot; r.Shield == nil {
		return items
	}
	for _, module := range p.Blocked {
		if !slices.Contains(r.Shield.Blocked, module) {
			step(wire.ItemShield, module, blocked, "")
		}
	}
	for _, module := range r.Shield.Blocked {
		if p.Blocked != nil && !slices.Contains(p.Blocked, module) {
			step(wire.ItemShield, module, "", blocked)
		}
	}
	p.Blocked = append([]string{}, r.Shield.Blocked...)
	return items
}

// livePatch returns afloat's live patch that is in effect. settled is false during a transition.
func livePatch(r *wire.Report) (live bundle.Digest, settled bool) {
	for _, l := range r.Live {
		if l.Bundle != "" && l.Transition {
			return "", false
		}
		if l.Bundle != "" && l.Enabled {
			live = l.Bundle
		}
	}
	return live, true
}

// Package is one entry of a package database.
type Package struct {
	Name    string `json:"name"`
	Arch    string `json:"arch,omitempty"`
	Version string `json:"version"`
	// Source is set if the source package has another name.
	Source string `json:"source,omitempty"`
}

// Compare returns the steps from one package database to another, by name. An RPM kernel may have
// several versions at once, which come and go separately.
func Compare(before, after []Package) (items []wire.ChangeItem) {
	byName := map[string][2][]Package{}
	for side, list := range [][]Package{before, after} {
		for _, p := range list {
			key := p.Name + " " + p.Arch
			both := byName[key]
			both[side] = append(both[side], p)
			byName[key] = both
		}
	}
	step := func(p Package, from, to string) {
		if from != to {
			items = append(items, wire.ChangeItem{Kind: wire.ItemPackage, Name: p.Name, Arch: p.Arch, Source: p.Source, From: from, To: to})
		}
	}
	for _, key := range slices.Sorted(maps.Keys(byName)) {
		had, has := byName[key][0], byName[key][1]
		if len(had) == 1 && len(has) == 1 {
			step(has[0], had[0].Version, has[0].Version)
			continue
		}
		for _, p := range had {
			if !slices.Contains(has, p) {
				step(p, p.Version, "")
			}
		}
		for _, p := range has {
			if !slices.Contains(had, p) {
				step(p, "", p.Version)
			}
		}
	}
	return items
}
