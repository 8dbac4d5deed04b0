package main

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/replace"
)

// replacement has the indexes of a host and of the machine that was made to replace it.
type replacement struct{ old, heir int }

// provide takes one step in each replacement. It stands in for package replace, which runs in real time.
func (w *world) provide(ctx context.Context) error {
	ordered := func(h *host) bool { return !h.removed && h.orders.Desired.Action == wire.ActionReplace }
	if len(w.replacing) == 0 && !slices.ContainsFunc(w.hosts, ordered) {
		return nil
	}
	orders, err := w.server.Replacements(ctx)
	if err != nil {
		return err
	}
	for _, request := range slices.Sorted(maps.Keys(w.replacing)) {
		if !slices.ContainsFunc(orders, func(o replace.Order) bool { return o.ID == request }) {
			if err := w.endReplacement(ctx, request); err != nil {
				return err
			}
		}
	}
	for i, h := range w.hosts {
		if at := slices.IndexFunc(orders, func(o replace.Order) bool { return o.Host.ID == h.id }); at >= 0 {
			if err := w.advanceReplacement(ctx, i, orders[at]); err != nil {
				return err
			}
		}
	}
	return nil
}

func (w *world) advanceReplacement(ctx context.Context, old int, o replace.Order) error {
	r, begun := w.replacing[o.ID]
	if o.Held != "" && !o.Left {
		return nil
	}
	w.due = earlier(w.due, w.now().Add(10*time.Second))
	switch {
	case !begun:
		return w.makeMachine(ctx, old, o)
	case o.Left || o.Dead:
		w.destroy(old)
		_, err := w.server.Succeed(ctx, o.Host.ID, w.hosts[r.heir].id)
		return err
	}
	return w.server.Progress(ctx, replace.Progress{Request: o.ID, Host: o.Host.ID, Go: o.Up})
}

func (w *world) makeMachine(ctx context.Context, old int, o replace.Order) error {
	invitation, err := w.server.Invite(ctx, o)
	if err != nil {
		return err
	}
	token, err := wire.ParseToken(invitation.Token)
	if err != nil {
		return err
	}
	w.setClock(w.now().Add(time.Millisecond)) // see join
	id, err := w.redeem(ctx, token, o.Host.Name)
	if err != nil {
		return err
	}
	heir := w.addHost(&host{id: id, name: w.hosts[old].name, labels: w.hosts[old].labels})
	w.agents.SetImage(heir, o.Image)
	w.replacing[o.ID] = replacement{old, heir}
	return nil
}

// endReplacement revokes the old machine, or the new one if the order was called off.
func (w *world) endReplacement(ctx context.Context, request string) error {
	r := w.replacing[request]
	delete(w.replacing, request)
	spare := r.heir
	if w.hosts[r.old].destroyed {
		spare = r.old
	}
	w.destroy(spare)
	w.due = earlier(w.due, w.now().Add(time.Second))
	return w.server.Dismiss(ctx, w.hosts[spare].id, "taken away by the provider")
}

func (w *world) destroy(i int) {
	w.agents.Destroy(i)
	w.hosts[i].destroyed = true
}
