package remedy

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/nearest"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/engine/tally"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// UndoRequest is a valid api.UndoRequest.
type UndoRequest struct {
	Package string
	Select  fleet.Selector
	// Limit is the caller's. Rollouts that reach beyond it are not reverted.
	Limit fleet.Selector
	// Replaced covers the selected hosts.
	Replaced      Replaced
	DowngradeData bool
}

// change is an update of the package that a rollout has given to a host.
type change struct {
	*rollout.Rollout
	release packages.Release
	// has is set while the host has it, and ordered once an operator has reverted it.
	has, ordered bool
}

// line is the versions that replace each other.
type line struct {
	platform packages.Platform
	source   string
}

// platformOf returns the platform by which rollouts choose the updates of a host.
func (f Fleet) platformOf(h *host) packages.Platform {
	if l := f.list(h); l != nil {
		return l.Platform.Major()
	}
	return h.Report.Facts.Platform().Major()
}

func (f Fleet) lineOf(h *host, release packages.Release) line {
	return line{f.platformOf(h), release.Source()}
}

type undoer struct {
	Fleet
	UndoRequest
	// rollouts have updates of the package, which releases lists.
	rollouts []*rollout.Rollout
	releases map[*rollout.Rollout][]packages.Release
	// last is the version to undo in each line.
	last      map[line]packages.Release
	picks     picks
	offered   map[offered]bool
	conflicts map[offered]*state.Conflicts
	stores    map[offered]api.DataStore
	// going has the online hosts that have yet to undo an update of each rollout.
	going     map[*rollout.Rollout]map[*host]bool
	older     map[packages.Release]*api.HostSample
	oldAgents api.HostSample
	cost      cost
	// archived is set if no rollout has the package any more.
	archived bool
	blocks   *state.Blocks // read when they are first needed
	out      api.UndoPlan
}

// Undo plans the reverts that take the last update of a package from the selected hosts. An update that
// was undone already stays the last one until its rollout is archived, so a repeated request shows the progress.
func Undo(f Fleet, req UndoRequest) (none api.UndoPlan, _ error) {
	if name, cut := strings.CutSuffix(req.Package, "="); cut {
		return none, &Error{reason.InvalidRequest, fmt.Sprintf("cannot undo %.80q: the version is empty", req.Package), fmt.Sprintf("name a version, or write %.80q for the last update", name)}
	}
	hosts, err := f.selected(req.Select)
	if err != nil {
		return none, err
	}
	u := &undoer{Fleet: f, UndoRequest: req, releases: map[*rollout.Rollout][]packages.Release{}, last: map[line]packages.Release{}, picks: picks{},
		offered: map[offered]bool{}, conflicts: map[offered]*state.Conflicts{}, stores: map[offered]api.DataStore{},
		going: map[*rollout.Rollout]map[*host]bool{}, older: map[packages.Release]*api.HostSample{},
		out: api.UndoPlan{Package: req.Package, Select: req.Select.String(), Steps: []api.UndoStep{}, Left: []api.LeftHosts{}}}
	u.cost = cost{Fleet: f, replaced: req.Replaced}
	u.findRollouts()
	for _, h := range hosts {
		u.findLast(h)
	}
	if len(u.last) == 0 {
		u.findArchived(hosts)
	}
	if len(u.last) == 0 {
		return none, u.notFound(hosts)
	}
	for _, h := range hosts {
		if u.place(h) {
			u.out.Total++
		}
	}
	if err := u.checkOvertaken(hosts); err != nil {
		return none, err
	}
	u.addWarnings()
	u.addCost()
	return u.out, nil
}

func (u *undoer) findRollouts() {
	var named []packages.Release
	for _, r := range u.State.Rollouts() {
		for _, e := range entriesOf(r) {
			if slices.Contains([]string{e.Name, e.String(), e.Release.Source(), string(e.Release)}, u.Package) {
				named = appendNew(named, e.Release)
			}
		}
	}
	for _, r := range u.State.Rollouts() {
		for _, e := range entriesOf(r) {
			if slices.Contains(named, e.Release) {
				u.rollouts, u.releases[r] = appendNew(u.rollouts, r), appendNew(u.releases[r], e.Release)
			}
		}
	}
}

func (u *undoer) notFound(hosts []*host) error {
	known := map[string]bool{}
	for _, h := range hosts {
		for _, x := range u.State.Host(h.ID).Installs {
			for _, release := range u.picks.of(u.State.Rollout(x.Rollout), x.Pick) {
				known[release.Source()], known[string(release)] = true, true
			}
		}
	}
	return &Error{reason.NotFound, fmt.Sprintf("no selected host has an update of %.80q that afloat can undo", u.Package),
		cmp.Or(nearest.Name(u.Package, slices.Sorted(maps.Keys(known))), `afloat undoes the package updates of rollouts for two weeks; if the host updated itself, run "afloat-agent undo" there; for other changes, use "afloat rollout revert"`)}
}

// changes returns the updates of the package that a host has, is installing, or has had undone.
func (u *undoer) changes(h *host) (all []change) {
	d := u.State.Decided(h.ID)
	for _, r := range u.rollouts {
		var pick packages.Pick
		if x := d.InstallOf(r.ID); x != nil {
			pick = cmp.Or(x.Pick, x.Stranded)
		} else if u.actingIn(h) == r.ID && d.Act != nil {
			pick = d.Act.Pick
		}
		for _, release := range u.releases[r] {
			c := change{r, release, slices.Contains(u.picks.of(r, pick), release), d.Withdraws(r, release) || state.Undone(r)}
			byGate := state.Undone(r) && r.StoppedBy != ""
			undone := c.ordered && !byGate && r.Policy.Select.Matches(h.Labels) && u.isFor(r, h, release)
			if c.has || undone {
				all = append(all, c)
			}
		}
	}
	return all
}

type offered struct {
	rollout  string
	platform packages.Platform
	release  packages.Release
}

// isFor reports whether a rollout has an update for the platform of a host.
func (u *undoer) isFor(r *rollout.Rollout, h *host, release packages.Release) bool {
	if u.list(h) == nil && len(u.releases[r]) == 1 { // a host lists its updates anew after an undo
		return true
	}
	key := offered{r.ID, u.platformOf(h), release}
	if _, known := u.offered[key]; !known {
		u.offered[key] = slices.ContainsFunc(packages.CatalogOf(r.AllSets(), key.platform).Entries, func(e packages.Entry) bool { return e.Release == release })
	}
	return u.offered[key]
}

func (u *undoer) findLast(h *host) {
	for _, c := range u.changes(h) {
		l := u.lineOf(h, c.release)
		if u.last[l] == "" || u.newer(h, c.release, u.last[l]) {
			u.last[l] = c.release
		}
	}
}

// ambiguousFor is how long an undo without a version may still mean an update that hosts have taken back by themselves.
const ambiguousFor = 24 * time.Hour

// checkOvertaken refuses to undo the update before one that has just failed. An operator who reacts
// to the failure would otherwise remove a good fix.
func (u *undoer) checkOvertaken(hosts []*host) error {
	if len(u.out.Steps) == 0 {
		return nil
	}
	blocks := u.State.Blocks()
	for _, r := range u.rollouts {
		for _, h := range hosts {
			if !r.Policy.Select.Matches(h.Labels) {
				continue
			}
			for _, release := range u.releases[r] {
				last := u.last[u.lineOf(h, release)]
				if last == "" || !u.newer(h, release, last) || !u.isFor(r, h, release) {
					continue
				}
				bad, isBlocked := blocks.On(blocks.Local.ScopesOf(h.Labels), release, packages.Package{})
				if isBlocked && u.Now.Sub(bad.At) < ambiguousFor {
					return &Error{reason.InvalidState, fmt.Sprintf("the last update, %s, is already undone and blocked %s", release, bad.Origin()),
						fmt.Sprintf(`to undo the update before it too, run "afloat undo %s"`, last)}
				}
			}
		}
	}
	return nil
}

// newer reports whether a is a later version than b in the package format of a host.
func (f Fleet) newer(h *host, a, b packages.Release) bool {
	return cmp.Or(f.list(h), &packages.List{Format: packages.Deb}).Format.Compare(a.Version(), b.Version()) > 0
}

// place adds a host to the plan, and reports whether it has the update.
func (u *undoer) place(h *host) bool {
	var older packages.Release
	all := u.changes(h)
	for _, c := range slices.Backward(all) {
		if c.has && c.release == u.last[u.lineOf(h, c.release)] {
			u.placeChange(h, c)
			return true
		} else if c.has {
			older = cmp.Or(older, c.release)
		}
	}
	d := u.State.Host(h.ID)
	settled := u.Now.Sub(d.Since) > listLag || !slices.ContainsFunc(all, func(c change) bool { return c.ordered && c.ID == d.Rollout })
	for _, release := range slices.Sorted(maps.Values(u.last)) {
		switch {
		case d.FailedRevert != nil && slices.Contains(d.FailedRevert.Sources, release.Source()):
			leave(&u.out.Left, h, reason.RevertFailed, "the undo failed: "+state.FirstLine(d.FailedRevert.Reason))
			return true
		case settled && u.has(h, release) && eligible.OutsideKernel(release.Source()):
			u.blockOnly(h, release)
			leave(&u.out.Left, h, reason.NoWayBack, "afloat did not install "+string(release)+" there, or did so more than two weeks ago")
			return true
		}
	}
	if older != "" {
		u.older[older] = cmp.Or(u.older[older], &api.HostSample{})
		addHost(u.older[older], h)
	}
	return false
}

func (u *undoer) placeChange(h *host, c change) {
	if no := u.obstacle(h, c); no.code != "" {
		if leave(&u.out.Left, h, no.code, no.why); no.code == reason.NoWayBack {
			u.blockOnly(h, c.release)
		}
		return
	}
	if !c.ordered {
		i := slices.IndexFunc(u.out.Steps, func(s api.UndoStep) bool { return s.Rollout == c.ID })
		if i < 0 {
			i, u.out.Steps = len(u.out.Steps), append(u.out.Steps, api.UndoStep{Rollout: c.ID})
		}
		s := &u.out.Steps[i]
		s.Versions = appendNew(s.Versions, string(c.release))
		addHost(&s.Hosts, h)
		u.cost.add(h, c.Rollout, []packages.Release{c.release})
	}
	switch b := eligible.OwnerBlocks(h); {
	case h.Offline(u.Now) && u.actingIn(h) == "":
		leave(&u.out.Left, h, reason.HostOffline, "offline; it undoes the update when it returns")
		return
	case b != nil && !u.Inventory.Braked(u.Now):
		leave(&u.out.Left, h, b.Code, tally.Brief(b, h))
		return
	case c.ordered:
		addHost(&u.out.Pending, h)
	case h.Report.Protocol < wire.UpdatesProtocol:
		addHost(&u.oldAgents, h)
	}
	if u.going[c.Rollout] == nil {
		u.going[c.Rollout] = map[*host]bool{}
	}
	u.going[c.Rollout][h] = true
}

// obstacle returns why a host cannot undo an update, if that is so.
func (u *undoer) obstacle(h *host, c change) choice {
	d, key := u.State.Decided(h.ID), offered{rollout: c.ID, release: c.release}
	if u.conflicts[key] == nil {
		u.conflicts[key] = state.NewConflicts(u.State, c.Rollout, []packages.Release{c.release})
	}
	switch later := u.conflicts[key].Of(d).Later; {
	case later != "":
		return unable(reason.RevertIncomplete, "rollout %s has updated %s again; undo that version first", later, c.release.Source())
	case d.InstallOf(c.ID) != nil && d.InstallOf(c.ID).Pick == "":
		return unable(reason.HostFailed, "it failed in rollout %s, so a revert does not reach it", c.ID)
	case d.SkipsRevert(c.Rollout):
		return unable(reason.RevertFailed, `the undo failed: %s; to try again, run "afloat host release"`, state.FirstLine(d.FailedRevert.Reason))
	case c.ordered:
	case state.RevertExpired(c.Rollout, u.Now):
		return unable(reason.NoWayBack, "rollout %s ended more than two weeks ago, so the old packages may be deleted", c.ID)
	case !c.Policy.Select.Narrows(u.Limit):
		return unable(reason.PermissionDenied, "the update came with a rollout that also selects hosts outside your key's limit; ask an administrator")
	case h.Report.GuardsReverts && !u.DowngradeData && u.crossed(c).Series != "":
		store := u.crossed(c)
		return unable(reason.NoWayBack, "%s stays at %s, because series %s may not read its data; to undo it anyway, add --downgrade-data", store.Package, store.Version, store.Series)
	}
	return choice{}
}

// crossed returns the data store that a change has taken to another series on all selected hosts, or the zero value.
// They would refuse the undo, and no later one with DowngradeData would reach them.
func (u *undoer) crossed(c change) api.DataStore {
	key := offered{rollout: c.ID, release: c.release}
	store, known := u.stores[key]
	if known {
		return store
	}
	for _, e := range entriesOf(c.Rollout) {
		if e.Release != c.release || !packages.DataStores(nil).Has(e.Name) {
			continue
		}
		olds := u.Replaced(c.Rollout, c.release.Source())[packages.Package{Name: e.Name, Version: e.Version}]
		sameSeries := func(old string) bool { return dataStoreOf(e.Package, []string{old}).Series == "" }
		if len(olds) > 0 && !slices.ContainsFunc(olds, sameSeries) {
			store = dataStoreOf(e.Package, olds)
		}
	}
	u.stores[key] = store
	return store
}

func (u *undoer) addWarnings() {
	warn := func(format string, args ...any) {
		u.out.Warnings = append(u.out.Warnings, fmt.Sprintf(format, args...))
	}
	for _, release := range slices.Sorted(maps.Keys(u.older)) {
		warn(`the earlier update %s stays on %s; "afloat undo %[1]s" undoes that one`, release, describe(*u.older[release]))
	}
	if u.oldAgents.Count > 0 {
		warn("the older agents of %s undo all updates of their rollout, and then install the others again", describe(u.oldAgents))
	}
	for _, r := range u.rollouts {
		if len(u.going[r]) == 0 {
			continue
		}
		if then := r.Policy.Packages.Then; then == packages.ThenReboot || then == packages.ThenRestartOrReboot {
			warn(`hosts may reboot, because rollout %s has "then: %s"`, r.ID, then)
		}
		if r.Policy.RevertsUrgently() && len(u.going[r]) > 1 {
			warn("up to %s leave service at once, because rollout %s was an emergency; to avoid that, undo it in parts with --select", fleet.Count(len(u.going[r])), r.ID)
		}
		if hosts, why := u.standstill(r); hosts > 0 {
			u.out.Waiting += hosts
			warn("%s of rollout %s cannot start for now: %s", fleet.Count(hosts), r.ID, why)
		}
	}
	if u.Inventory.Board != nil {
		warn("the undo covers only the hosts of this shard")
	}
}

// standstill returns how many hosts of a rollout cannot start their revert as things are, and why.
func (u *undoer) standstill(r *rollout.Rollout) (hosts int, why string) {
	if u.Inventory.Stopped() {
		return len(u.going[r]), "the emergency stop is on"
	}
	if r.Back.Paused != "" && r.TakesBack() {
		return len(u.going[r]), fmt.Sprintf(`the revert is paused %s; run "afloat rollout resume %s"`, r.Back.Paused, r.ID)
	}
	if down := eligible.StopsRevert(u.State, u.Inventory, r); len(down) > 0 {
		return len(u.going[r]), fmt.Sprintf(`the revert has broken %s; to go on all the same, run "afloat rollout resume %s"`, gate.Some(down, u.Inventory.Name), r.ID)
	}
	var work []plan.Work
	for _, id := range u.Inventory.Hosts() {
		h := u.Inventory.Host(id)
		work = append(work, plan.Work{Labels: h.Labels, Takes: time.Minute, Out: u.down(h), Done: !u.going[r][h], Observer: h.Observes(), Condition: plan.Condition{Peers: h.Peers, Quorum: h.Quorum}})
	}
	f := explain.Ahead(index.RevertPolicy(r.Policy, u.State.Limits()), work, u.Inventory.Wall(u.Now))
	return f.Left, f.Stuck
}

func (u *undoer) addCost() {
	planned := func(version string) bool {
		return slices.ContainsFunc(u.out.Steps, func(s api.UndoStep) bool { return slices.Contains(s.Versions, version) })
	}
	u.out.BlockOnly = slices.DeleteFunc(u.out.BlockOnly, planned)
	if len(u.out.Steps) > 0 {
		u.out.Cost = u.cost.result()
		u.out.Reopens = u.out.Cost.Reopens
	}
}
