package update

import (
	"context"
	"errors"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// downloaded is a set that was resolved and downloaded before its order came. It holds until the
// package database, the archives' lists or the pins change.
type downloaded struct {
	set, stamp string
	ok         bool
	pkgmgr.Transaction
}

// download is one in progress.
type download struct {
	set    string
	cancel context.CancelFunc
}

// cancelDownload frees the package manager for an order, unless it is downloading that order's set.
func (u *Updater) cancelDownload(unless string) {
	if d := u.downloading.Load(); d != nil && d.set != unless {
		d.cancel()
	}
}

// Expect has Follow download a set that the host will probably be ordered to install. The hint is
// not signed: it only fills the cache from the host's own archives, and an order still has to name the set.
func (u *Updater) Expect(set *packages.Set) {
	if u.Enabled && set.Validate() == nil {
		u.expected.Store(set)
		wait.Signal(u.wake)
	}
}

// downloadExpected tries each expected set once. The order's own preparation repeats a failure, and reports it.
func (u *Updater) downloadExpected(ctx context.Context) {
	if u.expected.Load() == nil {
		return
	}
	u.unlessReserved(ctx, func() {
		set := u.expected.Swap(nil)
		if platform, err := u.Platform(); err != nil || !platform.Same(set.Platform) || set.Digest() == u.downloaded.set {
			return
		}
		ctx, cancel := context.WithTimeout(ctx, prepareLimit)
		defer cancel()
		u.downloading.Store(&download{set.Digest(), cancel})
		defer u.downloading.Store(nil)
		stamp := u.inputs()
		t, err := u.prepareAllowed(ctx, set)
		if errors.Is(ctx.Err(), context.Canceled) {
			return
		}
		u.downloaded = downloaded{set.Digest(), stamp, err == nil && !leavesOut(t, reason.PackageNotFetched, reason.PackageNoSpace), t}
		u.Log.Info("downloaded packages ahead of the update", "set", set.Digest(), "err", err)
	})
}

// resolve returns the transaction for a set, with all its files in the cache.
func (u *Updater) resolve(ctx context.Context, set *packages.Set) (pkgmgr.Transaction, error) {
	d := u.downloaded
	u.downloaded = downloaded{set: set.Digest()}
	stillValid := d.ok && d.set == set.Digest() && d.stamp == u.inputs()
	if stillValid && (u.Ready == nil || u.Ready(d.Transaction)) {
		return d.Transaction, nil
	}
	return u.prepareAllowed(ctx, set)
}
