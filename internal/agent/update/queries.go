package update

import (
	"context"
	"os"
	"path/filepath"

	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
)

// scratchRoom is the free space that a scratch directory needs. apt's index takes up to 100 MB, and a listing must not fill the disk.
const scratchRoom = 1 << 30

// forListing returns a context in which the package manager's queries share a unit and a scratch directory, until end is called.
func (u *Updater) forListing(ctx context.Context) (shared context.Context, end func()) {
	ctx, endUnit := boot.InOneUnit(ctx)
	dir := filepath.Join(u.State, "listing")
	_ = os.RemoveAll(dir) // a listing may have been killed
	if pkgmgr.CheckSpace(pkgmgr.Need{Dir: u.State, Bytes: scratchRoom}) != nil || os.Mkdir(dir, 0o700) != nil {
		return ctx, endUnit
	}
	return pkgmgr.WithScratch(ctx, dir), func() {
		endUnit()
		_ = os.RemoveAll(dir) // the next listing tries again
	}
}
