package eligible

import (
	"cmp"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/peers"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// updateTerms is what Terms remember about a package rollout.
type updateTerms struct {
	blocks   state.Blocks
	choosers Choosers
	choices  map[updateKey]*choice
	// proofs is nil without packages.from.
	proofs *state.Proofs
	filter *Filter
	// unfixed caches the results of Unfixed.
	unfixed map[*packages.List][]string
	// restarts and awaited cache the results of restartedOn and awaitedIn.
	restarts map[restartKey]string
	awaited  map[restartKey]map[string][]string
	// hinted is the result of State.HeldByHints.
	hinted map[packages.Release]*rollout.Hint
}

// updateKey is all that decides what a host gets, unless it has rejected updates.
type updateKey struct {
	// stopped is the result of stoppedOn.
	stopped string
	list    *packages.List
	// kernels: the host can boot a new kernel once, with a fallback.
	kernels bool
	// probe: the host is asked for the whole set if its list shows no need, because it has to test the set for later waves.
	probe bool
	// scopes are those of the local blocks that bind the host.
	scopes state.ScopeSet
	peers  peers.Group
	// restarts has the updates that restart a service on the host and lack a canary among its peers, with spaces between them.
	restarts string
	// guarded is set if the rollout is a fix, and the host is in a pair or a quorum.
	guarded bool
}

const (
	enableOnHost = "the host's administrator enables the action or upgrades the agent"
	// maxCarried limits the packages that late hosts add to a rollout.
	maxCarried = 2 * packages.MaxPackages
)

func refusal(b *Blocker) *choice { return &choice{block: b} }

// updateHost returns the order for a host that has an older version of a package of the rollout.
func updateHost(e *Terms, h *inventory.HostStatus, _ *choice) *choice {
	r, decided := &h.Report, e.s.Decided(h.ID)
	l := e.v.Updates.List(r.Updates.Digest)
	switch {
	case l != nil:
	case !r.Can(wire.ActionPackages):
		return refusal(Blocked(KindAbility, enableOnHost, "%s", r.Cannot(wire.ActionPackages)))
	case r.Updates.Digest == "" && r.Updates.Error != "":
		return refusal(Blocked(KindAbility, "the package manager works again", "cannot list its updates: %s", state.Clip(strings.TrimPrefix(r.Updates.Error, "cannot list updates: "), state.MaxClaim)).WithCode(r.Updates.Trouble()))
	default:
		return refusal(Blocked(KindAbility, "the agent sends the list", "the agent has not sent its list of updates yet").WithCode(reason.UpdateListPending))
	}
	if x := decided.InstallOf(e.Rollout.ID); x != nil {
		if b := e.LeftOut(h); b != nil {
			return refusal(b)
		}
		return has("has the rollout's updates")
	}
	if decided != nil && decided.Trouble.Tested() && !decided.Trouble.Test.Ended.IsZero() {
		return refusal(Blocked(KindWave, "the other hosts have reported", "has undone its updates, to see whether that helps").WithCode(reason.UpdateOnTrial))
	}
	c := e.chooseFor(updateKey{e.stoppedOn(h), l, r.Can(wire.ActionReboot) || !r.Can(wire.ActionPackages), e.probes(h), e.updateTerms().blocks.Local.ScopesOf(h.Labels),
		h.Peers, e.restartedOn(h, l.Platform), e.Rollout.Policy.Fix != nil && e.Rollout.Policy.Guards(e.s.Limits(), h.Labels)}, h.ID, decided)
	switch {
	case c.block != nil && c.block.Kind == KindHas && r.Updates.Error != "": // an outdated list does not show that the host needs nothing
		return refusal(Blocked(KindAbility, "the host reaches its archives", "%s", state.Clip(r.Updates.Error, state.MaxClaim)).WithCode(r.Updates.Trouble()))
	case c.block != nil:
		return c
	}
	// The host waits for the next run: it is drained once, and the older versions may have left the archive.
	if by := e.s.Successor(e.Rollout, h.Labels); by != nil && e.Rollout.PastItsWaves() {
		return refusal(Blocked(KindOver, "", "gets its updates from the newer rollout %s", by.ID))
	}
	if r.Can(wire.ActionPackages) && !r.Can(wire.ActionReboot) && e.Rollout.Policy.Packages.Then == packages.ThenReboot {
		return refusal(Blocked(KindAbility, enableOnHost, "the policy has \"then: reboot\", but %s", r.Cannot(wire.ActionReboot)))
	}
	if b := cmp.Or(e.unready(decided, l.Format, c.set), e.exposesFault(h, c.set)); b != nil {
		return refusal(b)
	}
	return c
}

// replacesMissing reports whether a set has only newer versions of the update that a host's archives lacked.
func replacesMissing(set *packages.Set, format packages.Format, missing packages.Release) (newer bool) {
	if missing == "" {
		return false
	}
	for _, x := range set.Entries() {
		if !x.Dependency && x.Release.Source() == missing.Source() {
			if newer = format.Compare(x.Release.Version(), missing.Version()) > 0; !newer {
				break
			}
		}
	}
	return newer
}

// unready returns a blocker if a host was set aside and has to wait for its retry, or nil. It need not wait if
// the cause cannot concern this set, or may have passed by this run.
func (e *Terms) unready(h *state.Host, format packages.Format, set *packages.Set) *Blocker {
	if h == nil || h.Aside == nil || h.Aside.Retry.IsZero() {
		return nil
	}
	a := h.Aside
	causeLiesElsewhere := replacesMissing(set, format, a.Missing) || e.othersUnresolved(h)
	if causeLiesElsewhere || e.retriesAside(a) {
		return nil
	}
	b := Blocked(KindFailed, "afloat tries again", "skipped for now: %s", a.Reason).WithCode(reason.HostSetAside)
	b.Until = a.Retry
	if a.Code == reason.RuleHostDown {
		b.Reason = "down: " + a.Reason
	}
	return b
}

func (e *Terms) retriesAside(a *state.Aside) bool {
	passing := a.Code == reason.UnhealthyBefore || a.Code == reason.PackageManagerFailed
	return passing && e.retriesHost(a.Rollout, a.Retry.Add(-rollout.RetryAfter(a.Tries)), a.Tries)
}

// othersUnresolved reports whether a host was set aside only for the dependencies of another policy's
// updates, and this rollout has yet to try it.
func (e *Terms) othersUnresolved(h *state.Host) bool {
	by := e.s.Rollout(h.Aside.Rollout)
	byOtherPolicy := by != nil && !by.Continues(e.Rollout)
	untried := h.In(e.Rollout.ID).Phase == ""
	return h.Aside.Code == reason.PackageUnresolved && byOtherPolicy && untried
}

// probes reports whether a host belongs to a wave with a selector that later waves still depend on.
// Its list cannot tell a package that it lacks from one that its mirror has not received.
func (e *Terms) probes(h *inventory.HostStatus) bool {
	r := e.Rollout
	if h.Report.Protocol < wire.UpdatesProtocol || e.s.Rollout(r.ID) == nil {
		return false
	}
	i := slices.IndexFunc(r.Policy.Waves, func(w policy.Wave) bool { return w.Select != nil && w.Select.Matches(h.Labels) })
	return i >= 0 && i < len(r.Waves)-1 && !r.Over(i)
}

func (e *Terms) updateTerms() *updateTerms {
	if e.updates == nil {
		e.updates = &updateTerms{e.s.Blocks(), Choosers{Sets: e.Rollout.AllSets(), Policy: e.Rollout.Policy}, map[updateKey]*choice{}, proofsFor(e.s, e.Rollout.Policy, e.made),
			FilterOf(e.v, e.Rollout.Policy), map[*packages.List][]string{}, map[restartKey]string{}, map[restartKey]map[string][]string{}, e.s.HeldByHints(e.Rollout)}
	}
	return e.updates
}

func (e *Terms) chooseFor(key updateKey, id fleet.HostID, h *state.Host) *choice {
	hasOwnHistory := h != nil && len(h.Rejected)+len(h.Dropped)+len(h.Withdrawn) > 0
	if hasOwnHistory || e.Rollout.CanaryOn(id) != nil { // so it cannot share the choice of similar hosts
		return e.chooseUpdates(key, id, h)
	}
	known := e.updateTerms().choices
	if known[key] == nil {
		if len(known) >= maxChoices {
			clear(known)
		}
		known[key] = e.chooseUpdates(key, "", nil)
	}
	return known[key]
}

// chooseUpdates picks the updates of a host, or says why it gets none.
func (e *Terms) chooseUpdates(key updateKey, id fleet.HostID, h *state.Host) *choice {
	r, l := e.Rollout, key.list
	chooser := e.updateTerms().choosers.On(l.Platform)
	var why *Blocker // the first obstacle to an update that the host needs
	kernels, stopped := e.kernelSources(key), e.stoppedUpdates(key)
	trials := &trials{e, key, id}
	var later []packages.Release
	allowed := func(x packages.Entry) bool {
		b := cmp.Or(trials.obstacle(x, h), stopped[x.Release])
		switch kernel := kernels[x.Release.Source()]; {
		case b != nil:
		case kernel != "":
			b = Blocked(KindAbility, enableOnHost+", or you exclude the kernel", "%s brings a new kernel, but reboots are not enabled on the host", kernel).WithCode(reason.PackageKernelUnsafe)
		case !x.Dependency && r.Elusive(x.Release) && trials.canary(x.Release, false) != nil:
			b = Blocked(KindAbility, "a canary has installed it", "several hosts could not install %s, so hosts try it one at a time", x.Release).WithCode(reason.UpdateOnTrial)
		}
		if why == nil && !x.Dependency {
			why = b
		}
		return b == nil && !slices.Contains(later, x.Release)
	}
	c := &choice{}
	if c.carry = e.carry(chooser, l, func(x packages.Entry) bool {
		return trials.obstacle(x, h) == nil && kernels[x.Release.Source()] == ""
	}); c.carry != nil {
		chooser = NewChooser(append(slices.Clip(r.AllSets()), *c.carry), l.Platform, r.Policy)
	}
	picked := chooser.Choose(l, allowed)
	if len(picked.Install) == 0 && why != nil {
		return refusal(why)
	}
	if len(picked.Install) == 0 && key.probe {
		picked, c.probe = chooser.Newest(l, allowed), true
	}
	if len(picked.Install) == 0 {
		return e.needsNone(l)
	}
	held, wait := e.heldByHints(l, picked)
	mayStart := slices.DeleteFunc(picked.Releases(), func(release packages.Release) bool { return slices.Contains(held, release) })
	if later = append(held, trials.later(mayStart, h)...); len(later) > 0 {
		if rest := chooser.Choose(l, allowed); len(rest.Install) > 0 {
			picked, c.deferred, wait = rest, true, nil
		}
	}
	picked.Catalog = picked.For(l.Reported())
	c.set, c.releases = picked.Set(), picked.Releases()
	x := state.Install{Set: c.set.Digest(), Pick: picked.Pick(picked.Install, picked.Dependencies)}
	c.act, c.keep = new(x.Act(r.Policy.Packages.Then)), true
	c.act.Peers, c.act.Watch = key.peers, r.Watch()
	trials.assign(c)
	c.wait = cmp.Or(wait, c.wait, e.awaitShards(l.Platform, c.releases))
	return c
}

// kernelSources returns the sources that would bring a kernel to a host that cannot boot it safely, each with that package.
func (e *Terms) kernelSources(key updateKey) map[string]string {
	if key.kernels {
		return nil
	}
	sources := map[string]string{}
	for i := range key.list.Updates {
		if u := &key.list.Updates[i]; packages.BringsKernel(u.Name) && (u.Installed != "" || sources[u.Release().Source()] == "") {
			sources[u.Release().Source()] = u.Name
		}
	}
	return sources
}

// carry returns the updates that earlier runs of the policy have proven, and that a host lacks. It returns nil for none.
func (e *Terms) carry(chooser *Chooser, l *packages.List, allowed func(packages.Entry) bool) *packages.Set {
	r, carried := e.Rollout, 0
	for _, set := range r.Carried {
		carried += len(set.Packages) + len(set.Dependencies)
	}
	if len(e.s.Updates) == 0 || carried >= maxCarried {
		return nil
	}
	return chooser.Proven(l, r.Policy, func(source string) []string { return e.s.Updates.Proven(source, r, l.Platform) }, allowed)
}

// LeftOut returns which updates of the rollout a host has left out and still lacks, or nil.
func (e *Terms) LeftOut(h *inventory.HostStatus) *Blocker {
	decided := e.s.Decided(h.ID)
	x, l := decided.InstallOf(e.Rollout.ID), e.v.Updates.List(h.Report.Updates.Digest)
	switch {
	case x == nil:
		return nil
	case x.Lacks == "" && (len(decided.Rejected) == 0 || l == nil): // it has its whole order, and no failure is known to keep more from it
		return nil
	case l == nil: // an agent has no list for a while after each start
		return Blocked(KindOver, "a later rollout installs them", "left out some updates").WithCode(x.Lacks)
	}
	kept, code := x.Pick.In(e.Rollout.AllSets()).Releases(), x.Lacks
	var names []string
	for _, release := range e.updateTerms().choosers.On(l.Platform).Choose(l, Any).Releases() {
		if no := decided.Rejection(release); no != nil {
			names, code = append(names, string(release)), cmp.Or(code, no.Code)
		} else if x.Lacks != "" && !slices.Contains(kept, release) {
			names = append(names, string(release))
		}
	}
	if len(names) == 0 {
		return nil
	}
	return Blocked(KindOver, "a later rollout installs them", "left out %s", humanize.List(names, 3, len(names))).WithCode(code)
}

// Skipped returns which updates of the rollout are pending in a list although a host has installed its pick, or nil.
func (e *Terms) Skipped(l *packages.List, pick packages.Pick) *Blocker {
	kept, code := pick.In(e.Rollout.AllSets()).Releases(), reason.Incomplete
	var names []string
	for _, release := range e.updateTerms().choosers.On(l.Platform).Choose(l, Any).Releases() {
		if slices.Contains(kept, release) { // the list may be older than the installation
			continue
		}
		if names = append(names, string(release)); e.s.UpdateBlockedFor(e.Rollout, release) {
			code = reason.PackageBlocked
		} else if e.updateTerms().hinted[release] != nil && code == reason.Incomplete {
			code = reason.RuleUpdateHint
		}
	}
	if len(names) == 0 {
		return nil
	}
	return Blocked(KindOver, "a later rollout installs them", "skipped %s", humanize.List(names, 3, len(names))).WithCode(code)
}

// Set returns the packages that the task installs, or nil.
func (o *Task) Set() *packages.Set { return o.set }

// Releases returns the updates that the task installs, sorted.
func (o *Task) Releases() []packages.Release { return o.releases }

// Probes reports whether the host lists none of the task's updates, so that it will probably install nothing.
func (o *Task) Probes() bool { return o.probe }

// Untested returns the updates for which the task would make its host the canary.
func (o *Task) Untested() []packages.Release { return o.trial }
