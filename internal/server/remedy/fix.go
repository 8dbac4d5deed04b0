package remedy

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Request is a valid api.FixRequest.
type Request struct {
	Subject   string
	Select    fleet.Selector
	Within    time.Duration
	Emergency bool
	LiveOnly  bool
	Reason    string
	Boot      string
	// Only has the hosts that new rollouts may take. It is nil for all.
	Only map[fleet.HostID]bool
	// Started are rollouts whose hosts count as in Only.
	Started []string
}

// Preview is what the server expects of the start of a policy.
type Preview struct {
	explain.Forecast
	Refused  *api.ErrorResponse
	Restarts *api.RolloutRestarts
	Warnings []string
}

// Previewer checks a policy against the fleet of the plan, as "afloat rollout plan" does.
type Previewer func(policy string, supersede []string) (Preview, error)

// group is the hosts that get the same remedy under the same stored policies.
type group struct {
	choice
	guards guards
	hosts  []*host
}

// underway is a rollout of a fix that may still change hosts.
type underway struct {
	*eligible.Terms
	step  api.FixStep
	hosts []*host
}

type planner struct {
	Fleet
	Request
	preview Previewer
	subject *subject
	hosts   []*host
	stored  guards
	blocks  state.Blocks
	// live is nil unless the subject can have a live patch.
	live     *eligible.Terms
	underway []*underway
	choices  map[*host]choice
	picks    picks
	compared map[software]choice
	// open caches the CVEs of an advisory that each kernel has.
	open map[kernel.ID][]string
	// doubtful are the hosts that have the fix, and services with old code from an unknown package.
	doubtful api.HostSample
	// shielded are those that only a shield protects.
	shielded api.HostSample
	// busy is how long the steps so far use each budget, by its name and selector.
	busy map[string]time.Duration
	// canaries has the updates that the steps so far test.
	canaries canaries
	out      api.FixPlan
}

// Fix plans the rollouts that bring a fix to the hosts that lack it. Hosts that an earlier plan's rollout
// is still to fix stay in that, so a repeated request starts nothing and shows the progress.
func Fix(f Fleet, req Request, preview Previewer) (api.FixPlan, error) {
	p := newPlanner(f, req, preview, req.Within/canaryShare)
	out, err := p.plan()
	if err == nil && out.Late != "" && p.canaries.awaited {
		return newPlanner(f, req, preview, minSoak).plan()
	}
	return out, err
}

func newPlanner(f Fleet, req Request, preview Previewer, canarySoak time.Duration) *planner {
	return &planner{Fleet: f, Request: req, preview: preview, blocks: f.State.Blocks(), choices: map[*host]choice{}, picks: picks{},
		compared: map[software]choice{}, open: map[kernel.ID][]string{}, busy: map[string]time.Duration{}, canaries: canaries{maxSoak: canarySoak, passes: map[trial]time.Duration{}}}
}

func (p *planner) plan() (none api.FixPlan, err error) {
	if err := p.survey(); err != nil {
		return none, err
	}
	p.out = api.FixPlan{Subject: p.subject.name, Packages: p.subject.sources, CVEs: p.subject.cves, InKernel: p.live != nil || p.subject.inKernel(), Steps: []api.FixStep{}, Left: []api.LeftHosts{}}
	var steps []*step
	for _, g := range p.groupHosts() {
		steps = append(steps, p.split(g)...)
	}
	for i, s := range steps {
		s.followed = slices.ContainsFunc(steps[i+1:], func(later *step) bool { return later.method.updates() })
		if err := p.addStep(s); err != nil {
			return none, err
		}
	}
	p.out.Setbacks = p.setbacks(steps)
	p.addUnderway()
	if p.doubtful.Count > 0 {
		p.warn(`services on %s run old code from an update that afloat cannot identify; "afloat fix restart" restarts them`, describe(p.doubtful))
	}
	if p.shielded.Count > 0 {
		until := "a live patch or a kernel update arrives"
		if len(p.subject.binaries) > 0 {
			until = `a live patch arrives, or "afloat fix ` + p.subject.binaries[0] + `" updates the kernel`
		}
		p.warn("only a shield protects %s, so the fix counts as missing until %s", describe(p.shielded), until)
	}
	return p.out, nil
}

func (p *planner) survey() (err error) {
	if p.hosts, err = p.selected(p.Select); err != nil {
		return err
	}
	if p.subject, err = p.identify(p.Subject, p.hosts); err != nil {
		return err
	}
	if p.stored, err = p.guards(); err != nil {
		return err
	}
	for _, r := range p.State.Rollouts() {
		if IsFix(r) && !r.Phase.Ending() {
			p.underway = append(p.underway, &underway{Terms: eligible.NewTerms(p.State, p.Inventory, r, p.Now)})
		}
	}
	if p.subject.liveCVE != "" || p.subject.kind == aLivePatch {
		p.live, err = p.draft(&step{group: group{choice: choice{method: byLivePatch}}, terms: p.Select.Terms()})
	}
	return err
}

func (p *planner) warn(format string, args ...any) {
	p.out.Warnings = appendNew(p.out.Warnings, fmt.Sprintf(format, args...))
}

// groupHosts sorts out the hosts that need no new rollout, and returns the others in the order in which their rollouts start.
func (p *planner) groupHosts() (groups []*group) {
	started := slices.DeleteFunc(slices.Clone(p.State.Rollouts()), func(r *rollout.Rollout) bool { return !slices.Contains(p.Started, r.ID) })
	for _, h := range p.hosts {
		own := p.stored.of(h)
		c := p.preferLive(p.choose(h, own))
		p.choices[h] = c
		switch {
		case p.joinUnderway(h):
		case c == choice{}:
			p.out.Fine++
		case p.Only != nil && !p.Only[h.ID] && !slices.ContainsFunc(started, func(r *rollout.Rollout) bool { return r.Policy.Select.Matches(h.Labels) }):
			p.out.Others++
			p.choices[h] = choice{code: reason.NotSelected}
		case h.Pause != nil:
			leave(&p.out.Left, h, reason.HostPaused, `paused by an operator; "afloat host resume" ends that`)
		case c.unknown:
			p.out.Unknown++
			leave(&p.out.Left, h, c.code, c.why)
		case h.Offline(p.Now) && p.actingIn(h) == "":
			leave(&p.out.Left, h, offline.code, offline.why)
		case c.method == 0:
			group := leave(&p.out.Left, h, c.code, c.why)
			group.Next = appendNew(group.Next, strings.FieldsFunc(c.next, func(r rune) bool { return r == '\n' })...)
		default:
			if c.method == byPartialShield {
				p.warn("the shield of %s may be partial: the fix also changes code that cannot be blocked", c.modules)
			}
			if c.overruled != "" {
				p.warn("the exclusion %s does not apply, because another policy of the host installs that update", c.overruled)
			}
			if c.method == byLivePatch { // a live patch has one rollout at a time
				own = nil
			}
			i := slices.IndexFunc(groups, func(g *group) bool { return g.choice == c && slices.Equal(g.guards, own) })
			if i < 0 {
				i, groups = len(groups), append(groups, &group{choice: c, guards: own})
			}
			groups[i].hosts = append(groups[i].hosts, h)
		}
	}
	// The first rollout provides the canary of an update, so production comes after staging, pairs and quorums
	// after other hosts, and a primary after its replicas.
	promoted := func(g *group) int { return len(g.guards.where(func(x *guard) bool { return x.Packages.From != "" })) }
	guarded := func(g *group) int {
		return min(1, len(g.guards.where(func(x *guard) bool { return x.Guards(p.State.Limits(), g.hosts[0].Labels) })))
	}
	turns := p.turnsOf(groups)
	slices.SortStableFunc(groups, func(a, b *group) int {
		return cmp.Or(cmp.Compare(a.method, b.method), promoted(a)-promoted(b), guarded(a)-guarded(b), turns[a]-turns[b])
	})
	return groups
}

// joinUnderway adds a host to the rollout that is bringing it the fix, and reports whether there is one.
func (p *planner) joinUnderway(h *host) bool {
	for _, u := range p.underway {
		if does, brings := p.brings(u, h); brings {
			u.hosts = append(u.hosts, h)
			count(&u.step, h, remedyOf(does, u.Rollout.Policy))
			return true
		}
	}
	return false
}

func (p *planner) brings(u *underway, h *host) (wire.Action, bool) {
	r, c := u.Rollout, p.choices[h]
	same, place := p.subject.fixedBy(r), p.State.Decided(h.ID).In(r.ID)
	awaitsList := place.Leased && c.code == reason.UpdateListPending
	if busy := p.actingIn(h) == r.ID || awaitsList; busy && same {
		return cmp.Or(place.Act, &state.Act{Action: wire.ActionLive}).Action, true
	}
	hadItsTurn := place.Admitted() && place.Phase != rollout.Waiting && !place.Phase.Acting()
	if c.method == 0 || hadItsTurn || h.Offline(p.Now) || !r.Policy.Select.Matches(h.Labels) {
		return "", false
	}
	task, b := u.Offer(h, p.Now)
	if task == nil || b != nil && b.Replaced {
		return "", false
	}
	if c.method.updates() {
		gets := p.picks.of(r, task.Act().Pick)
		return task.Does(), slices.ContainsFunc(p.pendingOn(h), func(x *packages.Update) bool { return slices.Contains(gets, x.Release()) })
	}
	return task.Does(), same || c.method == byLivePatch && p.Inventory.Catalog[task.Bundle()].Manifest.Provides(p.subject.name)
}

func (p *planner) addUnderway() {
	for _, u := range p.underway {
		r := u.Rollout
		if len(u.hosts) == 0 {
			continue
		}
		u.step.Rollout, u.step.Change = r.ID, p.change(u.step, u.hosts)
		if r.Stopped() {
			u.step.Blocked = stopped(r)
		}
		p.out.Steps = append(p.out.Steps, u.step)
		if p.Within > 0 || p.Emergency {
			p.warn(`rollout %s keeps the pace that it started with; to change that, run "afloat rollout abort %[1]s%s" first`, r.ID, command.KeepRevertFlag(r.TakesBack()))
		}
	}
}

func stopped(r *rollout.Rollout) *api.ErrorResponse {
	code, text := reason.RolloutHeld, "held: "+r.Hold.Text
	if r.Phase == rollout.PhasePaused {
		code, text = reason.RolloutPaused, "paused: "+r.Reason
	}
	return &api.ErrorResponse{Code: string(code), Error: "rollout " + r.ID + " is " + state.FirstLine(text), Hint: `run "afloat rollout status ` + r.ID + `"`}
}

func count(s *api.FixStep, h *host, remedy api.FixRemedy) {
	if s.Remedies == nil {
		s.Remedies = map[api.FixRemedy]int{}
	}
	s.Remedies[remedy]++
	addHost(&s.Hosts, h)
}

func remedyOf(does wire.Action, p *policy.Policy) api.FixRemedy {
	switch {
	case does == wire.ActionShield:
		return api.RemedyShield
	case does == wire.ActionPackages && p.Packages.Then == packages.ThenReboot:
		return api.RemedyUpdateReboot
	case does == wire.ActionPackages:
		return api.RemedyUpdate
	case does.EndsBoot():
		return api.RemedyReboot
	case p.Target.Action == policy.Restart:
		return api.RemedyRestart
	}
	return api.RemedyLivePatch
}

// sourcesFor returns the source packages that some hosts get. One host stands for all that share its list.
func (p *planner) sourcesFor(hosts []*host) []string {
	sources, seen := map[string]bool{}, map[*packages.List]bool{}
	for _, h := range hosts {
		if seen[p.list(h)] {
			continue
		}
		seen[p.list(h)] = true
		own := p.stored.of(h)
		for _, u := range p.subject.pending[p.list(h)] {
			if p.install(h, own, []*packages.Update{u}).method != 0 {
				sources[u.Release().Source()] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(sources))
}

// change describes the remedies of a step for its hosts.
func (p *planner) change(s api.FixStep, hosts []*host) string {
	var parts []string
	sources := p.sourcesFor(hosts)
	texts := map[api.FixRemedy]string{api.RemedyLivePatch: "live patch", api.RemedyShield: "shield (block the unused module)", api.RemedyRestart: "restart services",
		api.RemedyUpdate: "update " + cmp.Or(some(sources), "packages"), api.RemedyReboot: "reboot", api.RemedyUpdateReboot: "update the kernel and reboot"}
	for _, remedy := range slices.Sorted(maps.Keys(s.Remedies)) {
		if len(s.Remedies) == 1 {
			return texts[remedy]
		}
		parts = append(parts, fmt.Sprintf("%s on %d", texts[remedy], s.Remedies[remedy]))
	}
	return strings.Join(parts, ", ")
}
