package loop

import (
	"cmp"
	"context"

	"github.com/afloat-project/afloat/internal/base/nearest"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/contact"
	"github.com/afloat-project/afloat/internal/server/refusal"
	"github.com/afloat-project/afloat/internal/server/scope"
)

// WalkSelected visits and counts the enrolled hosts that match, whatever the context's scope.
func (r Reader) WalkSelected(ctx context.Context, sel fleet.Selector, visit func(*Fleet, *contact.Host)) (selected int, err error) {
	err = r.Walk(scope.Lift(ctx), func(f *Fleet, h *contact.Host) {
		if sel.Matches(h.Status().Labels) {
			selected++
			visit(f, h)
		}
	})
	return selected, err
}

// WalkTargets is WalkSelected for a command, which is refused if no host matches.
func (r Reader) WalkTargets(ctx context.Context, sel fleet.Selector, to string, visit func(*Fleet, *contact.Host)) error {
	selected, err := r.WalkSelected(ctx, sel, visit)
	if err != nil || selected > 0 {
		return err
	}
	return r.RefuseEmpty(ctx, sel, to)
}

// RefuseEmpty returns why a selector matches no host.
func (r Reader) RefuseEmpty(ctx context.Context, sel fleet.Selector, to string) error {
	var labels []fleet.Labels
	if err := r.Walk(scope.Lift(ctx), func(_ *Fleet, h *contact.Host) { labels = append(labels, h.Status().Labels) }); err != nil {
		return err
	}
	why, hint := command.Nobody(sel, labels)
	return refusal.New(reason.NoMatchingHosts, hint, "cannot %s: %s", to, why)
}

// FindHost resolves an id, or a name that only one host has.
func (r Reader) FindHost(ctx context.Context, name string) (fleet.HostID, error) {
	isID, err := Look(ctx, r, func(f *Fleet) (bool, error) { return f.Hosts.Host(fleet.HostID(name)).In(scope.Of(ctx)), nil })
	if err != nil {
		return "", err
	}
	if isID {
		return fleet.HostID(name), nil
	}
	var found []fleet.HostID
	err = r.Walk(ctx, func(_ *Fleet, h *contact.Host) {
		if h.Name() == name {
			found = append(found, h.ID())
		}
	})
	switch {
	case err != nil:
		return "", err
	case len(found) == 1:
		return found[0], nil
	case len(found) > 1:
		return "", refusal.New(reason.AmbiguousName, "use the host ID; run \"afloat host list -o wide\" to see it", "host name %q is ambiguous: %d hosts have it", name, len(found))
	}
	var known []string
	if err := r.Walk(ctx, func(_ *Fleet, h *contact.Host) { known = append(known, h.Name()) }); err != nil {
		return "", err
	}
	return "", refusal.NotFound(cmp.Or(nearest.DidYouMean(name, known), "run \"afloat host list\""), "host", name)
}
