package update

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/host/support"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/standalone"
)

// originLister is a package manager that can restrict its pending updates to some archives.
type originLister interface {
	PendingFrom(ctx context.Context, pending []packages.Update, allows func(standalone.Archive) bool) ([]packages.Update, error)
}

// Select returns what a host installs of its pending updates when no server decides. blocked may be nil.
func (u *Updater) Select(ctx context.Context, list *packages.List, s standalone.Selection, blocked func(*packages.Update) bool) (standalone.Choice, error) {
	if len(s.Origins) == 0 || s.Updates == standalone.AllUpdates {
		return s.Choose(list, nil, blocked), nil
	}
	lister, able := u.Manager.(originLister)
	if !able {
		return standalone.Choice{}, errors.New("standalone.origins works only with apt: remove it from agent.yaml")
	}
	ctx, cancel := context.WithTimeout(ctx, listLimit)
	defer cancel()
	codename, matched := support.ReleaseOf(u.Root).Codename, false
	allows := func(a standalone.Archive) bool {
		allowed := s.Allows(a, codename)
		matched = matched || allowed
		return allowed
	}
	var fromOrigins []packages.Update
	err := u.exclusive(ctx, func() (err error) {
		fromOrigins, err = lister.PendingFrom(ctx, list.Updates, allows)
		return err
	})
	switch {
	case err != nil:
		return standalone.Choice{}, fmt.Errorf("list the updates of standalone.origins: %w", err)
	case !matched && s.Updates == standalone.OriginUpdates:
		return standalone.Choice{}, errors.New(`this host gets no updates, because standalone.origins in agent.yaml matches none of its archives: compare it with "apt-cache policy"`)
	}
	return s.Choose(list, fromOrigins, blocked), nil
}

const excludedDetail = "excluded by exclude-packages or only-packages in the host's agent.yaml"

// markExcluded reports the host's exclusions as holds, which every server understands.
func (u *Updater) markExcluded(list *packages.List) {
	for i := range list.Updates {
		if update := &list.Updates[i]; !update.Held && u.Exclusions.Excludes(update.Name) {
			update.Held = true
			list.LeftOut = pkgmgr.Leave(list.LeftOut, reason.PackageHeld, excludedDetail, update.Package)
		}
	}
}

// prepareAllowed is Manager.Prepare without the packages that the host excludes, whatever the order says.
func (u *Updater) prepareAllowed(ctx context.Context, set *packages.Set) (pkgmgr.Transaction, error) {
	return u.allowedOf(ctx, set, u.Manager.Prepare)
}

func (u *Updater) allowedOf(ctx context.Context, set *packages.Set, resolve func(context.Context, *packages.Set) (pkgmgr.Transaction, error)) (pkgmgr.Transaction, error) {
	excluded := func(p packages.Package) bool { return u.Exclusions.Excludes(p.Name) }
	allowed := *set
	allowed.Packages = slices.DeleteFunc(slices.Clone(set.Packages), excluded)
	allowed.Dependencies = slices.DeleteFunc(slices.Clone(set.Dependencies), excluded)
	ctx, end := boot.InOneUnit(ctx)
	defer end()
	t, err := resolve(ctx, &allowed)
	for _, p := range set.Packages {
		if err == nil && excluded(p) {
			t.LeftOut = pkgmgr.Leave(t.LeftOut, reason.PackageHeld, excludedDetail, p)
		}
	}
	return t, err
}
