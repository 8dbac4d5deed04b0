package remedy

import (
	"cmp"
	"slices"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Blocks returns the blocked versions, the newest first. It leaves out the local blocks that a reader
// with a scope has nothing to do with. ofHosts comes from AddHostBlocks.
func Blocks(f Fleet, scope fleet.Selector, ofHosts []api.Block) []api.Block {
	all := []api.Block{}
	add := func(bundles map[bundle.Digest]state.Bad, targets map[string]state.Bad, hosts string) {
		for d, bad := range bundles {
			if e := f.Inventory.Catalog[d]; !e.Withdrawn {
				all = append(all, blockOf(cmp.Or(e.Manifest.Name, string(d)), hosts, bad))
			}
		}
		for key, bad := range targets {
			all = append(all, blockOf(key, hosts, bad))
		}
	}
	add(f.State.BadBundles, f.State.BadTargets, "")
	for _, local := range f.State.LocalBlocks() {
		if local.Hosts.Narrows(scope) || scope.Narrows(local.Hosts.Selector) {
			add(local.Bundles, local.Targets, local.Hosts.String())
		}
	}
	for _, r := range f.State.Rollouts() {
		if state.Suspect(r) {
			all = append(all, api.Block{Name: r.ID, Rollout: r.ID, Since: r.Since, Reason: "hosts crashed, and the rollout was aborted"})
		}
	}
	all = append(all, ofHosts...)
	for i := range all {
		all[i].Since = f.Inventory.Wall(all[i].Since).UTC()
		if !scope.All() && all[i].Select == "" { // the reason may name another team's people and hosts
			all[i].Reason, all[i].Proof, all[i].Exception = "blocked in the whole fleet", "", ""
		}
	}
	slices.SortFunc(all, func(a, b api.Block) int {
		return cmp.Or(b.Since.Compare(a.Since), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Select, b.Select))
	})
	return slices.Compact(all) // a patch set has a bundle for each kernel
}

func blockOf(key, hosts string, bad state.Bad) api.Block {
	b := api.Block{Name: key, Select: hosts, Rollout: bad.Rollout, Since: bad.At, Reason: state.FirstLine(bad.Reason)}
	if release, is := state.BlockedRelease(key); is {
		b.Name, b.Package = string(release), release.Source()
	}
	if x := bad.Ruling; x != nil {
		b.Exception = x.Exception()
		return withVerdict(b, x.Evidence, x.Tries, x.NextTry())
	}
	return b
}

// BlockedSource returns the source of a binary package whose update is blocked. It returns other names unchanged.
func BlockedSource(f Fleet, name string, blocks []api.Block) string {
	blocked := func(name string) bool {
		return slices.ContainsFunc(blocks, func(b api.Block) bool { return b.Package == name || b.Name == name })
	}
	if blocked(name) {
		return name
	}
	for l := range f.Inventory.Updates.Lists() {
		for i := range l.Updates {
			if u := &l.Updates[i]; u.Name == name && blocked(u.Release().Source()) {
				return u.Release().Source()
			}
		}
	}
	return name
}
