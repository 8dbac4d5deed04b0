package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/sim"
)

// invariant names something that must hold for a fleet that is left alone.
type invariant string

const (
	safety     invariant = "safety"     // those of the simulator: budgets, waves, soaks
	arrives    invariant = "arrives"    // a good change reaches every working host within two runs
	shown      invariant = "shown"      // status lists every other missing fix within a day
	quiet      invariant = "quiet"      // status lists nothing while the fleet is healthy
	contained  invariant = "contained"  // a bad version reaches only the hosts that its proof needs
	kept       invariant = "kept"       // no healthy host loses a proven fix
	quorum     invariant = "quorum"     // afloat never breaks a stored quorum
	urgent     invariant = "urgent"     // an emergency takes only the time that its waves and the limits need
	reversible invariant = "reversible" // a change can be reverted for two weeks
	stopped    invariant = "stopped"    // a crashing change is stopped, and no other stays blocked for it
	restored   invariant = "restored"   // no verdict keeps a good update from a working host for more than two runs
	reported   invariant = "reported"   // status lists each service that an update kills within the watch period
	gentle     invariant = "gentle"     // no revert that is not urgent breaks more than two healthy hosts
	paced      invariant = "paced"      // no rate is exceeded, in either direction
	rescued    invariant = "rescued"    // a host that an update has broken starts its undo within five minutes of the verdict
)

type violation struct {
	invariant invariant
	at        time.Time
	text      string
}

func (v violation) String() string {
	return fmt.Sprintf("%s: %s: %s", v.at.Format("Mon Jan 2 15:04"), v.invariant, v.text)
}

const (
	// statusEvery is less than a day, so that the looks fall on every hour of the day.
	statusEvery = 23 * time.Hour
	// runTakes is how long a run may take to reach its last host.
	runTakes = day
	// canaries are the host that finds a bad version, and the one that confirms it.
	canaries = 2
	// provenAfter is how long a version must have run on a host until a failed check says nothing against it.
	provenAfter = 2 * day
)

// auditor judges the invariants from the true state of the simulated hosts. Of the server it reads
// only what an operator sees: the stored policies, the enrolled hosts, the rollouts and the status.
type auditor struct {
	*world
	wayBack
	policies   []*standingPolicy
	truth      []*hostTruth // in the order of hosts
	releases   map[packages.Release]*releaseTruth
	lostIn     map[string]bool // the rollouts that a host belonged to while it had vanished
	unhealthy  time.Time       // when the fleet was last seen with a fault
	looked     time.Time
	nextStatus time.Time
	violations []violation
	counts     counts

	started     []*standingPolicy // of the rollouts that the operator has started
	rollouts    []api.Rollout     // as last read
	deliveries  []delivery        // oldest first
	undoing     []undoing
	emergencies []*emergency
	outbreaks   map[partVersion]*outbreak
	lastPanic   time.Time
	// disturbedUntil is the end of the last disturbance of any host.
	disturbedUntil time.Time
	triedForOthers map[string]sampledHost // by rollout and service
	fixes          map[string]bool        // the rollouts of "afloat fix", whose soaks may be shorter than a policy's
	undone         map[partVersion]bool   // by "afloat undo"
	// By rollout: the versions that it gave to hosts, whether one of them crashes, and what the operator did.
	brought        map[string][]partVersion
	guilty, paused map[string]bool
	revertedAt     map[string]time.Time
	reverted       map[partVersion]bool // by the operator
	// When a rollout of a policy, or of a version, last stood still with an excuse.
	stops           map[string]delay
	stoppedVersions map[partVersion]delay
}

// counts show that the invariants had something to judge.
type counts struct {
	installed int // updates on hosts
	shown     int // faults that status had to list
	quiet     int // looks at the status of a healthy fleet
	guarded   int // drains of hosts with a stored quorum

	emergencies, reverts, outbreaks, pauses int
	disturbances, fixes, undos              int
	// doubts counts the suspicions against good versions, and deadServices those that status had to list.
	doubts, deadServices int
	// brokenByUndo counts the hosts that an old version has broken, rated the starts that a rate had to allow, and rescues the undos after a verdict.
	brokenByUndo, rated, rescues int
	// minorReleases counts the times that a host has reached one.
	minorReleases int
	lone          loneCounts

	excused map[excuse]int
}

type standingPolicy struct {
	*policy.Policy
	applied time.Time
	// source is the stored policy that packages.from names, or nil.
	source *standingPolicy
	// forbidden is when its own budget last kept it from changing hosts, and frozen its own freeze.
	forbidden, frozen delay
}

type hostTruth struct {
	// brokenByUndo is when it last got an old version that fails.
	brokenByUndo time.Time
	// faults has the start of each present fault, and faulty the last time that there was any of its own.
	faults map[fault]time.Time
	faulty time.Time
	own    map[fault]bool // the present faults that afloat has not caused
	// vanished is set if the host last went down without telling the server.
	vanished bool
	needs    map[string]*need // by package
	// released is when the operator last released it, which ends the suspicions that it has raised.
	released time.Time
	// orders has the order under which each version was installed.
	orders map[packages.Release]string
	// undos has the last undo of each bad version.
	undos map[packages.Release]undo
	// broke is when the host last failed its health checks, and since when it has each package's version.
	broke       time.Time
	since       map[string]time.Time
	kernel      string
	kernelSince time.Time
	lastDown    time.Time
	// downFor is how long it has been down in all, and downBefore the same when it got each package's version.
	downFor        time.Duration
	downBefore     map[string]time.Duration
	booted         time.Time
	crashed        time.Time
	troubled       time.Time // when it last reported a symptom
	disturbedUntil time.Time
	// harmedSince is zero unless a change by afloat breaks the host. harmed is when that was last excused.
	harmedSince time.Time
	harmed      delay
	// guarded and frozen are when a stored quorum or freeze last forbade to disrupt it.
	guarded, frozen delay
	state           sim.HostState   // at its last report
	rollouts        map[string]bool // that have given it an order
	nonce           string          // of its last order
	had             map[partVersion]bool
	newest          map[sim.Part]string
	gaps            map[string]*gap // by policy
}

type undo struct {
	order string
	fails time.Time // when the version began to fail the health checks, or would have
}

// need is a package that a host has to update.
type need struct {
	offered packages.Update
	// versions are those that the host was offered and does not have yet, oldest first.
	versions []offer
	// undone is set if the host has had the offered version.
	undone bool
	// bad is when the host was last offered a bad version.
	bad time.Time
	// stopped is when the offered version was last paused, held, reverted or known to crash.
	stopped delay
}

func (n *need) version() partVersion {
	return partVersion{partPackages, n.offered.Name, n.offered.Version}
}

type offer struct {
	version string
	at      time.Time
}

type releaseTruth struct {
	trials []*exposure // oldest first
	// doubted is when a host undid it although it is good there, or zero.
	doubted time.Time
}

// check starts to judge the invariants.
func (r *runner) check(ctx context.Context, _ line) error {
	if len(r.hosts) > 0 || r.auditor != nil {
		return errors.New(`"check" must come once, before the first "join"`)
	}
	r.agents.StartChecks()
	r.auditor = &auditor{world: r.world, releases: map[packages.Release]*releaseTruth{}, lostIn: map[string]bool{}, nextStatus: r.now(),
		counts: counts{excused: map[excuse]int{}}, outbreaks: map[partVersion]*outbreak{}, brought: map[string][]partVersion{}, guilty: map[string]bool{},
		wayBack:        wayBack{brokenBy: map[string]map[int]bool{}, starts: map[string][]time.Time{}},
		triedForOthers: map[string]sampledHost{}, fixes: map[string]bool{}, undone: map[partVersion]bool{},
		paused: map[string]bool{}, revertedAt: map[string]time.Time{}, reverted: map[partVersion]bool{}, stops: map[string]delay{}, stoppedVersions: map[partVersion]delay{}}
	return r.step(ctx, r.now())
}

// maxViolations bounds what one run reports. Most faults repeat every hour.
const maxViolations = 5

func (a *auditor) violated(i invariant, format string, args ...any) {
	v, same := violation{i, a.now(), fmt.Sprintf(format, args...)}, 0
	for _, old := range a.violations {
		if old.text == v.text {
			return
		} else if old.invariant == i {
			same++
		}
	}
	if same < maxViolations {
		a.violations = append(a.violations, v)
	}
}

// readPolicies learns the stored policies, after an "apply".
func (a *auditor) readPolicies(ctx context.Context) error {
	all, err := storedPolicies(ctx, a.world)
	for i, p := range all {
		if known := a.policy(p.Name); known != nil {
			known.Policy, all[i] = p.Policy, known
		}
	}
	a.policies = all
	for _, p := range all {
		p.source = a.policy(p.Packages.From)
	}
	return err
}

// policy returns the policy behind a rollout's name, or nil.
func (a *auditor) policy(name string) *standingPolicy {
	for _, p := range slices.Concat(a.policies, a.started) {
		if p.Name == name || p.Name+"-debt" == name {
			return p
		}
	}
	return nil
}

func storedPolicies(ctx context.Context, w *world) (all []*standingPolicy, err error) {
	stored, err := w.server.client.Policies(ctx)
	for _, s := range stored {
		p, err := command.ParseStored(s.Policy)
		if err != nil {
			return nil, err
		}
		all = append(all, &standingPolicy{Policy: p, applied: w.now()})
	}
	return all, err
}

func (a *auditor) addHosts() {
	for len(a.truth) < len(a.hosts) {
		a.truth = append(a.truth, &hostTruth{faults: map[fault]time.Time{}, own: map[fault]bool{}, needs: map[string]*need{}, orders: map[packages.Release]string{}, undos: map[packages.Release]undo{},
			since: map[string]time.Time{}, downBefore: map[string]time.Duration{}, rollouts: map[string]bool{}, had: map[partVersion]bool{}, newest: map[sim.Part]string{}, gaps: map[string]*gap{}})
	}
}

// look is called every hour, and after each line of the script.
func (a *auditor) look(ctx context.Context) error {
	a.addHosts()
	for _, text := range a.agents.TakeViolations() {
		a.violated(safety, "%s", text)
	}
	for _, c := range a.agents.TakeChanges() {
		a.changed(c)
	}
	a.noteLimits()
	a.unhealthy = later(a.unhealthy, earlier(a.disturbedUntil, a.now()))
	for i, h := range a.hosts {
		if !h.removed {
			a.noteDowntime(i)
			a.noteFaults(i)
			a.noteNeeds(i)
			a.noteGaps(i)
		}
	}
	a.looked = a.now()
	if err := errors.Join(a.checkEmergencies(ctx), a.checkDeadServices(ctx), a.checkRates(ctx), a.checkRescues(ctx)); err != nil || a.now().Before(a.nextStatus) {
		return err
	}
	a.nextStatus = a.now().Add(statusEvery)
	if err := a.readRollouts(ctx); err != nil {
		return err
	}
	a.checkCrashes()
	a.checkReverts()
	if err := a.checkStatus(ctx); err != nil {
		return err
	}
	for i, h := range a.hosts {
		if !h.removed {
			a.checkArrival(i)
			a.checkRestored(i)
			a.checkGaps(i)
		}
	}
	return nil
}

// changed judges an installation or an undo.
func (a *auditor) changed(c sim.PackageChange) {
	name, t := a.hosts[c.Host].name, a.truth[c.Host]
	if c.Unhealthy {
		t.broke = c.At
	}
	a.endTrial(c)
	if c.Undo {
		a.checkGentle(c)
		if c.Needed { // the old version breaks the host, so the undo cures nothing
			t.brokenByUndo = c.At
			a.spoilUndos(c.Host, c.At)
		}
		if after, bad := a.repository.FailsAfter(name, c.Name, c.From); bad {
			t.undos[packages.ReleaseOf(c.Name, c.From)] = undo{c.Order, t.since[c.Name].Add(after)}
		} else {
			a.checkLoss(c)
		}
		return
	}
	a.delivered(delivery{partVersion{partPackages, c.Name, c.To}, c.Host, c.Rollout, c.At})
	release := packages.ReleaseOf(c.Name, c.To)
	if a.releases[release] == nil {
		a.releases[release] = &releaseTruth{}
	}
	if t.orders[release] == "" {
		a.counts.installed++
		if c.Name == releasePackage {
			a.counts.minorReleases++
		}
	}
	t.orders[release], t.since[c.Name], t.downBefore[c.Name] = c.Order, c.At, t.downFor
	if after, bad := a.repository.FailsAfter(name, c.Name, c.To); bad {
		a.beginTrial(c, after)
	}
}

// noteNeeds follows the versions that a host is offered.
func (a *auditor) noteNeeds(i int) {
	pending, t, now := a.agents.Pending(i), a.truth[i], a.now()
	maps.DeleteFunc(t.needs, func(name string, _ *need) bool {
		return !slices.ContainsFunc(pending, func(u packages.Update) bool { return u.Name == name })
	})
	for _, u := range pending {
		n := t.needs[u.Name]
		if n == nil {
			n = &need{}
			t.needs[u.Name] = n
		}
		if n.offered.Installed != u.Installed {
			n.versions = slices.DeleteFunc(n.versions, func(o offer) bool { return packages.Deb.Compare(o.version, u.Installed) <= 0 })
		}
		if len(n.versions) == 0 || n.offered.Version != u.Version {
			n.versions = append(n.versions, offer{u.Version, now})
		}
		n.undone = t.orders[u.Release()] != ""
		if n.offered = u; a.repository.Defective(a.hosts[i].name, u.Name, u.Version) {
			n.bad = now
		}
		if why := a.versionExcuse(n.version()); why != "" {
			n.stopped, a.unhealthy = delay{now, why}, now
		} else if k := n.version().twin(); k.part == sim.PartKernel && a.stoppedVersions[k].at.After(n.stopped.at) {
			n.stopped = a.stoppedVersions[k]
		}
	}
}

// noteDowntime adds the time since the last look for a host that is down. The watch period counts only the time in which it runs.
func (a *auditor) noteDowntime(i int) {
	if a.isDown(i) && !a.looked.IsZero() {
		a.truth[i].downFor += a.now().Sub(a.looked)
	}
}

// wentDown notes the end of a host's boot. An orderly shutdown excuses nothing.
func (a *auditor) wentDown(i int, orderly bool) {
	a.truth[i].vanished = !orderly
}

func (p *standingPolicy) updatesPackages() bool { return p.Target.Action == policy.Packages }

// covers reports whether the policy's schedule has to bring a host an update.
func (p *standingPolicy) covers(h *host, u packages.Update) bool {
	return p.updatesPackages() && !p.Schedule.Once() && p.Select.Matches(h.labels) && p.takes(u)
}

func (p *standingPolicy) takes(u packages.Update) bool {
	if u.Held || p.Packages.Excludes(u.Name) {
		return false
	}
	names := p.Target.Names()
	return slices.Contains(names, policy.AllUpdates) || u.Security && slices.Contains(names, policy.SecurityUpdates) || slices.Contains(names, u.Name)
}

// afterRuns returns when so many of the policy's runs since a time have ended.
func (p *standingPolicy) afterRuns(runs int, since time.Time) time.Time {
	for range runs {
		if p.Schedule.Continuous() || p.Schedule.Once() {
			since = since.Add(runTakes / 2)
		} else {
			since = p.Schedule.Next(since)
		}
	}
	return since.Add(runTakes)
}

func (p *standingPolicy) afterTwoRuns(since time.Time) time.Time { return p.afterRuns(2, since) }

// ripe returns when a need has reached the policy's minimum age. Newer versions can double that.
// With packages.from, the source must also have had a run, and the time for its proof.
func (p *standingPolicy) ripe(n *need) time.Time {
	offered := later(n.versions[0].at, n.bad)
	ripe := later(p.applied, offered.Add(p.Packages.MinAge*time.Duration(min(2, len(n.versions)))))
	if p.source == nil {
		return ripe
	}
	return later(ripe, p.source.afterRuns(1, offered.Add(2*p.source.Packages.MinAge)).Add(p.Packages.ProvenFor))
}

func later(first time.Time, others ...time.Time) time.Time {
	return slices.MaxFunc(append(others, first), time.Time.Compare)
}

// checkArrival finds the good updates that a working host should have by now.
func (a *auditor) checkArrival(i int) {
	h, t, now := a.hosts[i], a.truth[i], a.now()
	for name, n := range t.needs {
		for _, p := range a.policies {
			since := p.ripe(n)
			if r := a.releases[n.offered.Release()]; r != nil {
				since = later(since, r.doubted) // checkRestored judges that delay
			}
			if now.Sub(since) > runTakes && p.covers(h, n.offered) && a.overdue(since, p.afterTwoRuns, append(a.delays(p, i, false), n.stopped)...) {
				a.violated(arrives, "%s lacks %s %s after two runs of policy %s since %s", h.name, name, n.versions[0].version, p.Name, since.Format("Jan 2 15:04"))
			}
		}
	}
}
