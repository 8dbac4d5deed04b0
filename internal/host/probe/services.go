package probe

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/base/ordering"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/host/compare"
	"github.com/afloat-project/afloat/internal/host/pkgdb"
	systemd "github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/standalone"
)

// surveyCache keeps the answers that take longest, so that a drained host does not wait for them.
type surveyCache struct {
	mu                          sync.Mutex // held for a whole survey
	database                    string     // the stamp of the packages when owners was begun
	owners                      map[string][]string
	stoppers, restarters        map[string][]string // see pkgdb.Database.Stoppers
	stopScripts, restartScripts pkgdb.ScriptCache
	units                       map[string]knownUnit
	exempted                    needrestartCache
	// installed has the packages that are younger than the oldest service, and inodes the files that services map.
	installed map[string]time.Time
	inodes    map[string]bool
}

type knownUnit struct {
	systemd.Details
	started time.Time
}

// Services describes the running services under the host's own restart rules, sorted by name.
//
// If since is not zero, only what has changed from then on makes a service stale. That call is
// quick, because it relies on an earlier one, and it leaves Uses empty.
func (h *Host) Services(ctx context.Context, rules restart.Rules, since time.Time) ([]restart.Service, error) {
	if h.Bare {
		return nil, nil
	}
	c := &h.survey
	c.mu.Lock()
	defer c.mu.Unlock()
	all, err := h.runningServices(ctx, since.IsZero())
	if err != nil {
		return nil, err
	}
	database := pkgdb.Database{Root: h.Root, Format: pkgdb.FormatOf(h.Root), Ask: h.Ask}
	if err := h.findOwners(ctx, database, all, since.IsZero()); err != nil {
		return nil, err
	}
	oldest := time.Now()
	for _, r := range all {
		if !r.started.IsZero() && r.started.Before(oldest) {
			oldest = r.started
		}
	}
	installed, err := database.InstalledSince(ctx, oldest)
	if err != nil {
		return nil, err
	}
	c.installed = installed
	code, _ := h.restored.load()
	exempted, err := c.exempted.of(ctx, h, slices.Sorted(maps.Keys(c.units)))
	if err != nil {
		return nil, err
	}
	var services []restart.Service
	upgrades := sync.OnceValue(func() pkgdb.Upgrades { return database.UpgradesSince(oldest) })
	for _, r := range all {
		s := r.describe(c.owners, exempted[r.Name], since.IsZero())
		s.StoppedBy, s.RestartedBy = actingOn(&s, c.stoppers), actingOn(&s, c.restarters)
		rules.OfHost(&s)
		if standalone.Spares(rules, &s) {
			s.Exempt = reason.RestartNeverHost
		}
		changed := code.withoutAbsences(installed, r.started)
		maps.DeleteFunc(changed, func(_ string, at time.Time) bool { return at.Before(since.Truncate(time.Second)) }) // rpm has whole seconds
		if since.IsZero() {
			s.Unloaded = r.unloaded(&s, c.owners, changed)
		}
		if len(s.Unloaded.Packages) > 0 {
			s.Replaced = upgrades().Of(s.Unloaded)
		}
		if s.Stale, s.StaleBy = r.staleness(&s, c.owners, changed, since); s.Stale != "" || !systemd.OfUser(s.Unit) {
			services = append(services, s)
		}
	}
	return services, nil
}

// runningServices reads the processes of each service. fresh discards what is known of their units.
func (h *Host) runningServices(ctx context.Context, fresh bool) (all []*running, err error) {
	processes, err := systemd.Processes(h.Root)
	if err != nil {
		return nil, err
	}
	// A daemon that a package's script has started stays in the unit of that installation.
	maps.DeleteFunc(processes, func(name string, _ []systemd.Process) bool {
		return strings.HasPrefix(name, "afloat-") && !strings.HasPrefix(name, "afloat-packages-")
	})
	known, err := h.describeUnits(ctx, slices.Collect(maps.Keys(processes)), fresh)
	if err != nil {
		return nil, err
	}
	for name, u := range known {
		if processes[name] == nil && u.Active && !systemd.IsTarget(name) { // such as a one-shot that has set something up
			all = append(all, &running{knownUnit: knownUnit{Details: systemd.Details{Name: name, Names: u.Names, PartOf: u.PartOf, Dependents: dependentsOf(known, name, nil)}}})
		}
	}
	listens := func([]systemd.Process) bool { return false }
	if fresh { // it only ranks needs, so a drained host does not wait for it, and an error is ignored
		listens, _ = (&compare.Host{Root: h.Root}).Reachable()
	}
	// A user's process can show any path and inode, so what it maps says nothing about the system's services.
	system, users := fileCache{host: h, known: map[mapping]mappedFile{}}, fileCache{host: h, known: map[mapping]mappedFile{}}
	for _, name := range slices.Sorted(maps.Keys(processes)) {
		files, own := &system, systemd.WithoutJobs(processes[name], known[name].MainPID)
		if systemd.OfUser(name) {
			files = &users
		}
		if files == &system || users.end.IsZero() {
			files.renewLimits()
		}
		if len(own) == 0 {
			continue
		}
		r := &running{knownUnit: known[name]}
		if r.Name = name; !r.Active && r.Invocation != "" && !r.Job && r.MainPID == 0 {
			continue // a stopped unit has left processes behind, and a restart would start it
		}
		r.Dependents, r.listens = dependentsOf(known, name, nil), name != restart.Manager && listens(own)
		r.caller = name == h.Caller || slices.ContainsFunc(processes[name], func(p systemd.Process) bool { return p.PID == os.Getpid() })
		if err := r.read(own, files); err != nil {
			return nil, err
		}
		all = append(all, r)
	}
	h.survey.inodes = map[string]bool{}
	for m := range system.known {
		h.survey.inodes[m.inode] = true
	}
	ordering.Sort(all, func(a, b *running) int { return strings.Compare(a.Name, b.Name) })
	return all, nil
}

// describeUnits returns some units, and all that systemd would restart together with them.
func (h *Host) describeUnits(ctx context.Context, names []string, fresh bool) (map[string]knownUnit, error) {
	known, asked := map[string]knownUnit{}, map[string]bool{}
	for len(names) > 0 {
		var unknown []string
		for _, name := range names {
			invocation, _ := os.Readlink(filepath.Join(h.Root, invocations, "invocation:"+name)) // old versions of systemd have none
			switch u := h.survey.units[name]; {
			case asked[name], systemd.OfUser(name), name == restart.Manager:
			case fresh, invocation == "", invocation != u.Invocation, !u.Active: // one that was starting keeps its ID
				unknown = append(unknown, name)
			default:
				known[name] = u
			}
			asked[name] = true
		}
		details, err := systemd.Describe(ctx, h.Ask, unknown)
		if err != nil {
			return nil, err
		}
		for _, d := range details {
			known[d.Name] = knownUnit{d, time.Now().Add(-d.Age)}
		}
		names = nil
		for _, u := range known {
			if u.Active {
				names = append(names, slices.DeleteFunc(slices.Clone(u.Dependents), func(name string) bool { return asked[name] })...)
			}
		}
	}
	h.survey.units = known
	return known, nil
}

// dependentsOf returns the services that depend on a unit, directly or through targets. seen are the targets so far.
func dependentsOf(known map[string]knownUnit, name string, seen []string) (services []string) {
	for _, dependent := range known[name].Dependents {
		switch {
		case !systemd.IsTarget(dependent):
			services = append(services, dependent)
		case known[dependent].Active && !slices.Contains(seen, dependent):
			services = append(services, dependentsOf(known, dependent, append(seen, dependent))...)
		}
	}
	slices.Sort(services)
	return slices.Compact(services)
}

// findOwners completes the cache of packages by file. full also covers the mapped files, and starts anew after a change of packages.
func (h *Host) findOwners(ctx context.Context, database pkgdb.Database, all []*running, full bool) error {
	c, old := &h.survey, h.survey.owners
	if stamp := h.PackageStamp(); full && stamp != c.database {
		c.database, old, c.stoppers, c.restarters = stamp, nil, database.Stoppers(&c.stopScripts), database.Restarters(&c.restartScripts)
	}
	owners, unknown := map[string][]string{}, []string{}
	if !full {
		maps.Copy(owners, old)
	}
	for _, r := range all {
		files := slices.Concat(r.programs, r.ownFiles())
		if full {
			files = slices.AppendSeq(files, maps.Keys(r.mapped))
		}
		for _, file := range files {
			names, known := old[file]
			if _, seen := owners[file]; !seen && !known {
				unknown = append(unknown, file)
			}
			owners[file] = names
		}
	}
	found, err := database.Owners(ctx, unknown)
	if err != nil {
		c.database = ""
		return err
	}
	maps.Copy(owners, found)
	c.owners = owners
	return nil
}

// describe returns the service without its staleness and the host's rules. exempt is needrestart's verdict.
func (r *running) describe(owners map[string][]string, exempt reason.Code, uses bool) restart.Service {
	s := restart.Service{Unit: r.Name, Aliases: slices.Concat(r.Names, r.PartOf), Dependents: r.Dependents, Listens: r.listens, Language: r.language, Exempt: exempt}
	switch {
	case systemd.OfUser(r.Name):
		s.Exempt = reason.RestartUserUnit
	case r.Job:
		s.Exempt = reason.RestartJob
	case isProtectedAuditd(r.Details):
		s.Exempt = reason.RestartByReboot
	case r.Refuses && restart.Default(r.Name) == "":
		s.Exempt = reason.RestartRefused
	case r.caller && exempt == "": // a restart would end the job that waits for the update
		s.Exempt = reason.RestartUnsafe
	}
	s.Owners = packagesOf(owners, slices.Concat(r.programs, r.ownFiles()))
	if uses {
		s.Uses = packagesOf(owners, slices.Collect(maps.Keys(r.mapped)))
		s.Unprivileged = r.unprivileged
	}
	return s
}

// actingOn returns the packages whose commands concern a service: its own if they have any, and others that name it.
func actingOn(s *restart.Service, commands map[string][]string) (names []string) {
	isService := func(word string) bool {
		unit := strings.TrimSuffix(word, ".service") + ".service"
		return unit == s.Unit || slices.Contains(s.Aliases, unit)
	}
	for name, words := range commands {
		if slices.Contains(s.Owners, name) || slices.ContainsFunc(words, isService) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

func packagesOf(owners map[string][]string, files []string) (names []string) {
	for _, file := range files {
		names = append(names, owners[file]...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// staleness returns the strongest reason why the service runs old code, or "".
func (r *running) staleness(s *restart.Service, owners map[string][]string, installed map[string]time.Time, since time.Time) (restart.Cause, string) {
	changedBy := func(cause restart.Cause, of restart.Service) string {
		for _, name := range slices.Sorted(maps.Keys(installed)) {
			if !r.started.IsZero() && installed[name].After(r.started) && of.CauseOf([]string{name}) == cause {
				return name
			}
		}
		return ""
	}
	if name := changedBy(restart.ByRule, restart.Service{After: s.After}); name != "" {
		return restart.ByRule, name
	}
	for _, file := range slices.Sorted(maps.Keys(r.mapped)) {
		if replaced := r.mapped[file]; !replaced.IsZero() && !replaced.Before(since) {
			return restart.ByFile, file
		}
	}
	// For the package of its program, the mapped file is the proof: a service can replace its code without a restart.
	programs := packagesOf(owners, r.programs)
	own := slices.DeleteFunc(slices.Clone(s.Owners), func(name string) bool { return slices.Contains(programs, name) })
	if name := changedBy(restart.ByPackage, restart.Service{Owners: own}); name != "" {
		return restart.ByPackage, name
	}
	if name := changedBy(restart.ByModule, restart.Service{Language: s.Language}); name != "" {
		return restart.ByModule, name
	}
	return "", ""
}

// unloaded returns the packages that the service would load in another version at its next start.
func (r *running) unloaded(s *restart.Service, owners map[string][]string, installed map[string]time.Time) (u restart.Unloaded) {
	var replaced []string
	for file, at := range r.mapped {
		if !at.IsZero() {
			replaced = append(replaced, file)
		}
	}
	programs, mapped := packagesOf(owners, r.programs), packagesOf(owners, replaced)
	unmapped := restart.Service{Language: s.Language, After: s.After, Owners: slices.DeleteFunc(slices.Clone(s.Owners), func(name string) bool { return slices.Contains(programs, name) })}
	for _, name := range slices.Sorted(maps.Keys(installed)) {
		later := !r.started.IsZero() && installed[name].After(r.started)
		if later && (slices.Contains(mapped, name) || unmapped.CauseOf([]string{name}) != "") {
			u.Since, u.Packages = r.started, append(u.Packages, name)
		}
	}
	return u
}

// invocations has a link for each running unit, which systemd makes anew at each start.
const invocations = "run/systemd/units"

// ServiceStamp returns a text that changes whenever the result of Services may have, apart from the host's rules.
func (h *Host) ServiceStamp() string {
	var b strings.Builder
	entries, err := os.ReadDir(filepath.Join(h.Root, invocations))
	if err != nil && !h.Bare {
		return time.Now().String()
	}
	for _, entry := range entries {
		name := entry.Name()
		if strings.HasPrefix(name, "invocation:") && strings.HasSuffix(name, ".service") && !strings.HasPrefix(name, "invocation:afloat-") {
			run, _ := os.Readlink(filepath.Join(h.Root, invocations, name)) // it may have just stopped
			b.WriteString(run)
		}
	}
	return b.String() + h.PackageStamp() + Stamp(h.Root, needrestartFiles)
}
