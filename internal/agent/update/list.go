package update

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/host/pkgmgr/dnf"
	"github.com/afloat-project/afloat/internal/host/probe"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const aptLists = "var/lib/apt/lists"

// The files that decide which updates are pending, as patterns below the root.
var (
	databases = probe.PackageDatabases
	archives  = []string{
		aptLists, "etc/apt/preferences", "etc/apt/sources.list", "etc/apt/*.d/*",
		"var/cache/*dnf*/*/repodata/repomd.xml", "etc/dnf/dnf.conf", "etc/dnf/versionlock.toml", "etc/dnf/plugins/versionlock.list", "etc/yum.repos.d/*",
	}
)

// surroundings are the other files that a listing reports on: the installed kernels, the timers of
// other updaters, and settings that rarely change.
var surroundings = []string{
	"boot", "etc/systemd/system/timers.target.wants", "etc/apt/apt.conf", "etc/os-release",
	"etc/dnf/automatic.conf", "etc/dnf/dnf5-plugins/automatic.conf", "etc/dnf/vars/*", "etc/dnf/modules.d/*",
}

// refreshed are the files of which one changes when any program refreshes the package lists. The
// lists themselves have the times of their archives.
var refreshed = []string{
	"var/lib/apt/lists", "var/lib/apt/lists/partial", "var/lib/apt/periodic/update-success-stamp",
	"var/cache/*dnf*/*/repodata", "var/cache/*dnf*/*/repodata/*",
}

// ListInterval is how often the updates are listed although no watched file has changed. A listing
// takes seconds of processor time, as much as hours of the agent's other work.
const ListInterval = 6 * time.Hour

const (
	retryList    = time.Minute
	retryRefresh = 10 * time.Minute
	// staleAfter is the age at which package lists no longer tell which updates are pending.
	staleAfter = 8 * 24 * time.Hour
)

// stamp returns a text that changes whenever one of the files does.
func (u *Updater) stamp(patterns []string) string { return probe.Stamp(u.Root, patterns) }

// inputs returns the stamp of all files that decide which updates are pending.
func (u *Updater) inputs() string { return u.stamp(databases) + u.stamp(archives) }

// Pending returns the host's updates, with the list. It has no list before the first listing.
func (u *Updater) Pending() wire.Updates {
	if p := u.pending.Load(); p != nil {
		return *p
	}
	return wire.Updates{Refreshes: u.refreshes()}
}

// PendingAfter is Pending for a host whose last preparation had the given plan, or nil. It adds
// the updates that the plan left out, and that are still pending.
func (u *Updater) PendingAfter(plan *converge.Plan) wire.Updates {
	p := u.Pending()
	if plan == nil || len(plan.LeftOut) == 0 || p.List == nil {
		return p
	}
	open := map[packages.Package]bool{}
	for _, update := range p.List.Updates {
		open[update.Package] = true
	}
	var all []packages.LeftOut
	for _, group := range slices.Concat(p.LeftOut, plan.LeftOut) {
		group.Packages = slices.DeleteFunc(slices.Clone(group.Packages), func(pkg packages.Package) bool { return !open[pkg] })
		for _, pkg := range group.Packages {
			delete(open, pkg)
		}
		// The list has the version, so these two reasons have passed.
		if group.Code != reason.PackageNotOffered && group.Code != reason.PackageNotNeeded {
			all = append(all, group)
		}
	}
	p.LeftOut = converge.FitLeftOut(all)
	return p
}

// Follow keeps Pending up to date until ctx ends. It looks at file times at each interval, and runs
// the package manager only after they have changed. stopped reports whether the stop file exists.
func (u *Updater) Follow(ctx context.Context, interval time.Duration, running string, stopped func() bool) {
	var listed, seen string
	var files fileWatch
	var listAt time.Time
	var stale error
	refreshAt, answered := u.firstRefresh(), u.lastOrder()
	for first := true; first || wait.For(ctx, u.wake, wait.Aligned(interval)) || ctx.Err() == nil; first = false {
		if u.expected.Load() != nil && !stopped() {
			u.downloadExpected(ctx)
		}
		if u.tidy.Load() != nil && !stopped() {
			u.unlessReserved(ctx, func() { u.removeOldKernels(ctx, running, *u.tidy.Swap(nil)) })
		}
		order := u.dueOrder(answered)
		refreshDue := u.refreshes() && (order != 0 || time.Now().After(refreshAt))
		if !first && refreshDue && !stopped() {
			if !u.unlessReserved(ctx, func() { stale = u.refresh(ctx) }) {
				continue
			}
			if order != 0 && ctx.Err() == nil {
				answered = u.noteOrder(order)
			}
			if refreshAt, listAt = time.Now().Add(wait.Jitter(u.Refresh)), (time.Time{}); stale != nil {
				refreshAt = time.Now().Add(wait.Jitter(min(u.Refresh, retryRefresh)))
			}
		}
		// Files that are still changing belong to a package manager that is still running.
		due := u.ListOutdated() || !time.Now().Before(listAt)
		stamp := files.stamp(u, due || seen != listed)
		changed := stamp != listed && stamp == seen
		if seen = stamp; !changed && !due {
			continue
		}
		var p wire.Updates
		var changes int64
		if !u.unlessReserved(ctx, func() { changes, p = u.changes.Load(), u.list(ctx, running) }) || ctx.Err() != nil {
			continue
		}
		if listed, listAt = stamp, time.Now().Add(wait.Jitter(ListInterval)); p.Digest == "" {
			listAt = time.Now().Add(retryList)
		}
		switch age := u.listAge(); {
		case p.Code == reason.EmptyUpdateList && stale != nil:
			p.Error += "; cannot refresh them: " + stale.Error()
		case p.Error != "":
		case stale != nil:
			p.Code, p.Error = reason.StaleUpdateList, "cannot refresh the package lists: "+stale.Error()
		case age > staleAfter:
			p.Code, p.Error = reason.StaleUpdateList, "nothing has refreshed the package lists for "+humanize.Count(int(age.Hours()/24), "day")
		}
		if p.Error != "" && p.Error != u.Pending().Error {
			u.Log.Warn("the list of pending updates is missing or outdated", "err", p.Error)
		}
		p.Refreshes, p.Refreshed = u.refreshes(), answered.id
		u.pending.Store(&p)
		u.listed.Store(changes)
		if !u.SharedProcess {
			debug.FreeOSMemory() // a listing needs more memory than anything else that an idle agent does
		}
	}
}

func (u *Updater) refreshMark() string { return filepath.Join(u.State, "packages-refreshed") }

// listAge returns the time since the package lists were refreshed, or 0 if that is unknown.
func (u *Updater) listAge() time.Duration {
	if at := u.listsAt(); !at.IsZero() {
		return time.Since(at)
	}
	return 0
}

// listsAt returns when the package lists were refreshed, or the zero time.
func (u *Updater) listsAt() time.Time {
	files := []string{u.refreshMark()}
	for _, pattern := range refreshed {
		matches, _ := filepath.Glob(filepath.Join(u.Root, pattern)) // the patterns are valid
		files = append(files, matches...)
	}
	var newest time.Time
	for _, file := range files {
		if info, err := os.Stat(file); err == nil && info.ModTime().After(newest) {
			newest = info.ModTime()
		}
	}
	return newest
}

// firstRefresh continues the schedule of the previous agent process.
func (u *Updater) firstRefresh() time.Time {
	left := rand.N(min(u.Refresh/10, time.Minute) + 1)
	if info, err := os.Stat(u.refreshMark()); err == nil {
		left = max(left, wait.Jitter(u.Refresh)-max(0, time.Since(info.ModTime())))
	}
	return time.Now().Add(left)
}

func (u *Updater) refresh(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, refreshLimit)
	defer cancel()
	err := u.Manager.Refresh(ctx)
	if err == nil {
		_ = safefile.WriteFile(u.refreshMark(), nil, 0o600) // without it, the next agent refreshes early
	}
	return err
}

func (u *Updater) list(ctx context.Context, running string) (p wire.Updates) {
	ctx, cancel := context.WithTimeout(ctx, listLimit)
	defer cancel()
	ctx, end := u.forListing(ctx)
	defer end()
	if kept := u.store.cached(u.Cache, u.allowed().Watched...); len(kept) > 0 { // first, because the list says which versions are cached
		if err := u.Manager.Prune(append(kept, u.downloaded.Transaction)...); err != nil {
			u.Log.Warn("cannot shrink the package cache", "err", err)
		}
	}
	p.Updaters = u.Manager.OtherUpdaters(ctx)
	p.Updaters = p.Updaters[:min(len(p.Updaters), wire.MaxUpdaters)]
	list, err := u.Manager.Pending(ctx)
	if err == nil {
		u.markExcluded(&list)
		list.Platform, err = u.Platform()
	}
	if err == nil {
		err = u.holdBlocked(&list)
	}
	if err == nil {
		list.Kernel, err = u.latestKernel(list, running)
	}
	var installed *packages.Installed
	if err == nil {
		installed = u.installed(ctx, &list)
		err = fit(&list)
	}
	if err != nil {
		if p.Code, p.Error = reason.NoUpdateList, "cannot list updates: "+err.Error(); errors.Is(err, pkgmgr.ErrNoLists) {
			p.Code = reason.EmptyUpdateList
		}
		return p
	}
	p.Digest, p.List, p.LeftOut = list.Digest(), &list, converge.FitLeftOut(list.LeftOut)
	if p.Installed = installed; installed != nil {
		p.InstalledDigest, p.ListsAt = installed.Digest(), max(0, u.listsAt().Unix())
	}
	if err := dnf.CheckRelease(ctx, u.Manager, u.Root, list.Platform, time.Now()); err != nil {
		p.Code, p.Error = reason.StaleUpdateList, err.Error()
	}
	return p
}

func (u *Updater) latestKernel(list packages.List, running string) (string, error) {
	var available []packages.Package
	for _, update := range list.Updates {
		if !update.Held {
			available = append(available, update.Package)
		}
	}
	installed, err := boot.Newest(u.Root, running)
	return boot.LatestOf(cmp.Or(installed, running), available), err
}

// fit drops the CVEs and then the advisories of a list until the server accepts it. Each update keeps its Security flag.
func fit(list *packages.List) (err error) {
	for _, drop := range []func(*packages.Update){
		func(*packages.Update) {},
		func(u *packages.Update) {
			for i := range u.Advisories {
				u.Advisories[i].CVEs = nil
			}
		},
		func(u *packages.Update) { u.Advisories = nil },
	} {
		for i := range list.Updates {
			drop(&list.Updates[i])
		}
		data, _ := json.Marshal(list) // strings and booleans always encode
		if err = list.Validate(); err == nil && len(data) > wire.MaxUpdateList {
			err = fmt.Errorf("the list of %d updates is too large: %d bytes (limit: %d); update the host by hand once", len(list.Updates), len(data), wire.MaxUpdateList)
		}
		if err == nil {
			break
		}
	}
	return err
}
