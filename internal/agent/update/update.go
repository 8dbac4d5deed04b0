// Package update is the agent's access to the host's packages. It lists pending updates, and
// carries out the steps of an update that package converge decides on.
package update

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/guard"
	"github.com/afloat-project/afloat/internal/base/garbage"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/harm"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/standalone"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Config holds the administrator's settings.
type Config struct {
	State   string // the agent's state directory
	Enabled bool   // refreshing and installing are allowed; listing always is
	Refresh time.Duration
	CacheMB int64
	Log     *slog.Logger
	// Settle is how long a restarted service must stay up before the host returns to rotation.
	Settle     time.Duration
	DataStores packages.DataStores
	// Exclusions bind every update, also those that a server orders.
	Exclusions standalone.Exclusions
	// Wrap, if set, changes how OfThisHost runs the package manager's programs. The self-test sets it.
	Wrap func(boot.Runner) boot.Runner
	// SharedProcess is set if many agents run in one process. A listing then forces no garbage collection.
	SharedProcess bool
}

// Loader is the part of boot.Loader that keeps an untried kernel from becoming the default.
type Loader interface {
	Able() error
	Pin(ctx context.Context, release string) error
	Keep(ctx context.Context, release string) error
}

// Services is the part of *unit.Systemd that an update needs.
type Services interface {
	Revive(ctx context.Context, names []string) error
	Services(ctx context.Context, names ...string) ([]unit.Service, error)
	Log(ctx context.Context, name string) (string, error)
}

// Host is the machine that an Updater works on.
type Host struct {
	Root     string
	Platform func() (packages.Platform, error)
	// Installer is the same package manager as Manager, but its programs are never interrupted.
	Manager, Installer pkgmgr.Manager
	Loader             Loader
	Services           Services // nil without systemd
	// Ask, Ends, Outages, Origins, DefaultKernel and Cache may be nil.
	Outages       func(ctx context.Context, units []string, since time.Time) ([]restart.Outage, error)
	Ends          Ends
	Ask           boot.Runner
	Origins       Origins
	DefaultKernel func() (string, error)
	Cache         *pkgmgr.Cache
	// Risks and LastLoad are those of a harm.Host. Both may be nil.
	Risks    func(context.Context) []harm.Risk
	LastLoad func(context.Context, harm.Risk) string
	// Ready reports whether a transaction still has its files and its disk space. It may be nil.
	Ready func(pkgmgr.Transaction) bool
}

// Updater updates the packages of one host. It is safe for concurrent use.
type Updater struct {
	Config
	Host
	// Guard protects updates of the agent's own package. It may be nil.
	Guard       *guard.Guard
	store       store
	manager     chan struct{} // held while the package manager runs; guards prepared and downloaded
	prepared    prepared
	downloaded  downloaded
	expected    atomic.Pointer[packages.Set]
	downloading atomic.Pointer[download]
	wake        chan struct{}             // ends the pause of Follow
	updating    atomic.Bool               // see Reserve
	reserved    atomic.Pointer[time.Time] // until when the package manager is kept free for an update's next step
	ordered     atomic.Pointer[orderedRefresh]
	offered     atomic.Pointer[packages.Set]
	pending     atomic.Pointer[wire.Updates]
	// changes counts the calls of Change, and listed is that count at the last listing.
	changes, listed atomic.Int64
	tidy            atomic.Pointer[[]converge.InstalledSet] // see TidyKernels
	scripts         atomic.Pointer[scriptRuns]
	stoppers        atomic.Pointer[map[string][]string] // see noteStoppers
	leeway          atomic.Pointer[Leeway]
	harms           atomic.Pointer[harmRecord]
	dropped         atomic.Pointer[[]string] // see TakeDropped
}

// prepared is the last successful Prepare. It holds until the package database changes, so the
// check after the drain costs no time.
type prepared struct {
	nonce, database string
	converge.PreparedUpdate
	// original is the transaction as it was prepared, and arranged the one that is stored as Tx.
	original, arranged stored
}

// New returns an Updater. It touches nothing on the host.
func New(c Config, h Host) *Updater {
	return &Updater{Config: c, Host: h, store: newStore(c.State), manager: make(chan struct{}, 1), wake: make(chan struct{}, 1)}
}

// Time limits. Installing has none, because an interrupted dpkg is worse than a slow one.
const (
	listLimit, refreshLimit, prepareLimit = 5 * time.Minute, 15 * time.Minute, time.Hour
	reservedFor                           = 3 * time.Second
)

// exclusive runs f while nothing else in this process uses the package manager.
func (u *Updater) exclusive(ctx context.Context, f func() error) error {
	select {
	case u.manager <- struct{}{}:
		defer func() { <-u.manager }()
		defer garbage.Allow()()
		return f()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Reserve postpones listing and refreshing while the host is updating, so that a drained host does
// not wait for them. If packages have changed, they are listed at once afterwards.
func (u *Updater) Reserve(updating bool) {
	switch was := u.updating.Swap(updating); {
	case was && !updating && u.ListOutdated():
		u.reserved.Store(nil)
		wait.Signal(u.wake)
	case was:
		u.reserveBriefly()
	}
}

// ListOutdated reports whether Pending does not show the agent's last change of packages yet.
func (u *Updater) ListOutdated() bool { return u.changes.Load() != u.listed.Load() }

func (u *Updater) reserveBriefly() { u.reserved.Store(new(time.Now().Add(reservedFor))) }

// unlessReserved is exclusive for work that can wait. It reports whether f ran. The check follows
// the lock, because the Prepare that held it is about to drain the host.
func (u *Updater) unlessReserved(ctx context.Context, f func()) (ran bool) {
	_ = u.exclusive(ctx, func() error { // it fails only if ctx ends
		until := u.reserved.Load()
		if ran = !u.updating.Load() && (until == nil || time.Now().After(*until)); ran {
			f()
		}
		return nil
	})
	return ran
}

// Offer takes the set that came with an install order, and reports whether it is new.
func (u *Updater) Offer(set *packages.Set, order packages.Order) (bool, error) {
	if have := u.offered.Load(); have != nil && have.Digest() == order.Set {
		return false, nil
	}
	if set.Digest() != order.Set {
		return false, errors.New("the package set does not match the digest in the signed order")
	}
	if err := set.Validate(); err != nil {
		return false, fmt.Errorf("invalid package set: %w", err)
	}
	u.offered.Store(set)
	return true, nil
}

// Prepare downloads what an install order needs, and stores the transaction durably. Arrange may follow.
func (u *Updater) Prepare(ctx context.Context, nonce string, order packages.Order, running string, installed []converge.InstalledSet) (p converge.PreparedUpdate, err error) {
	set := u.offered.Load()
	if set == nil || set.Digest() != order.Set {
		return p, fmt.Errorf("%w: the server has not sent the package set", boot.ErrForNow)
	}
	u.cancelDownload(order.Set)
	ctx, cancel := context.WithTimeout(ctx, prepareLimit)
	defer cancel()
	err = u.exclusive(ctx, func() (err error) {
		if u.prepared.nonce != nonce || u.prepared.database != u.stamp(databases) {
			if slices.ContainsFunc(set.Packages, isKernel) || slices.ContainsFunc(set.Dependencies, isKernel) {
				u.removeOldKernels(ctx, running, installed)
			}
			database := u.stamp(databases)
			var s stored
			if p, s, err = u.prepare(ctx, set, running, installed); err != nil {
				return err
			}
			u.prepared = prepared{nonce, database, p, s, s}
			u.reserveBriefly()
		}
		p = u.prepared.PreparedUpdate
		return nil
	})
	return p, err
}

func (u *Updater) prepare(ctx context.Context, set *packages.Set, running string, installed []converge.InstalledSet) (p converge.PreparedUpdate, s stored, err error) {
	platform, err := u.Platform()
	if err != nil {
		return p, s, err
	}
	if !platform.Same(set.Platform) {
		return p, s, fmt.Errorf("the package set is for %s, but the host runs %s", set.Platform, platform)
	}
	expendable := u.expendable(installed, u.allowed().Watched)
	expendable.Use = pkgmgr.Ask
	s.Set = set
	s.Transaction, err = u.resolveFresh(pkgmgr.WithExpendable(ctx, expendable), set)
	if errors.Is(err, pkgmgr.ErrNeedsRoom) {
		s.Transaction, err = u.prepareMakingRoom(ctx, set, running, installed)
	}
	if err == nil {
		s.Transaction, err = u.withoutRefused(ctx, s.Transaction, set, running, u.allowed())
	}
	if err != nil {
		return p, s, err
	}
	p.Kernel = newKernel(s.Transaction, running)
	if p.Plan, p.Nothing = u.planOf(s.Transaction, p.Kernel), len(s.Changes) == 0; p.Nothing {
		return p, s, nil
	}
	services, err := u.daemons(ctx, baseline{})
	if err != nil {
		return p, s, fmt.Errorf("%w: %w", boot.ErrForNow, err)
	}
	s.baseline = baselineOf(services)
	p.Tx, err = u.store.put(s, installed)
	return p, s, err
}

// resolveFresh is resolve, with a second try if the host's lists may be older than the set.
func (u *Updater) resolveFresh(ctx context.Context, set *packages.Set) (pkgmgr.Transaction, error) {
	t, err := u.resolve(ctx, set)
	unresolved := err != nil && !errors.Is(err, boot.ErrForNow) && !errors.Is(err, pkgmgr.ErrNeedsRoom)
	if !unresolved && !leavesOut(t, reason.PackageNotOffered, reason.PackageNotFetched) {
		return t, err
	}
	stale := u.refresh(ctx) // some lists may be refreshed although others fail
	if t, err = u.prepareAllowed(ctx, set); err != nil && stale != nil {
		err = fmt.Errorf("%w (the package lists could not be refreshed: %s)", err, stale.Error())
	}
	return t, err
}

// leavesOut reports whether a transaction leaves a package out for one of some reasons.
func leavesOut(t pkgmgr.Transaction, codes ...reason.Code) bool {
	return slices.ContainsFunc(t.LeftOut, func(l packages.LeftOut) bool { return slices.Contains(codes, l.Code) })
}

// Change installs or undoes a transaction, or a part of it. fallback stays the default kernel.
func (u *Updater) Change(ctx context.Context, w converge.Work, fallback string) error {
	s, err := u.store.get(w.Of.Tx)
	if err != nil {
		return err
	}
	u.cancelDownload("")
	t := s.Transaction
	if w.Units != nil {
		t = t.Part(w.Units)
	}
	if w.Undo {
		t = withoutUnsavedKernelTools(t)
	}
	change := func(ctx context.Context, t pkgmgr.Transaction) error {
		return u.preventingHarm(ctx, w.Of.Nonce, t, func(ctx context.Context) error {
			return u.recordingScripts(w.Of.Nonce, func() error {
				if w.Undo {
					return u.Guard.Undo(ctx, t, u.byDatabase(u.Installer.Undo))
				}
				return u.Guard.Install(ctx, w.Of.Nonce, t, u.byDatabase(u.Installer.Install))
			})
		})
	}
	return u.exclusive(ctx, func() error {
		u.prepared = prepared{}
		u.changes.Add(1)
		if len(kernelsIn(t)) == 0 {
			return change(ctx, t)
		}
		if err := u.Loader.Pin(ctx, fallback); err != nil && !w.Undo {
			return err
		}
		// Some distributions make each kernel that they install the default, even if the installation then fails.
		return cmp.Or(change(ctx, t), u.Loader.Keep(ctx, fallback))
	})
}

// byDatabase marks the errors of a package manager that has not touched its database as the host's trouble.
func (u *Updater) byDatabase(change func(context.Context, pkgmgr.Transaction) error) func(context.Context, pkgmgr.Transaction) error {
	return func(ctx context.Context, t pkgmgr.Transaction) error {
		before := u.stamp(databases)
		err := change(ctx, t)
		if err == nil || len(pkgmgr.FailedPackages(err)) > 0 {
			return err
		}
		untouched := before != "" && u.stamp(databases) == before
		if untouched {
			return pkgmgr.OfHost(err)
		}
		return err
	}
}
