package executor

import (
	"context"
	"errors"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Modules exchanges kernel modules under load. *exchange.Helper is the real one.
type Modules interface {
	// Names lists the builds that the host's owner lets the server order.
	Names() []string
	// Check says why a build cannot be put in place, nil if it can.
	Check(ctx context.Context, name string) error
	// Exchange puts a build in place. One that is there already stays; if it does not start,
	// the one from before serves again.
	Exchange(ctx context.Context, name string) error
	// Finish ends what was cut off, if anything was.
	Finish(ctx context.Context) error
}

// lookAtModules finds out what can be exchanged, and ends what an agent before this one
// has left: devices whose I/O waits.
func (h *Executor) lookAtModules(ctx context.Context) {
	s := &h.hands.seen
	if s.hot = nil; h.hands.modules == nil {
		return
	}
	if err := h.hands.modules.Finish(ctx); err != nil {
		h.log.Error("an exchange of a module was cut off, and ended so", "err", err)
	}
	if s.hot = h.hands.modules.Names(); len(s.hot) > 0 {
		s.abilities = append(s.abilities, wire.ActionModule)
	}
}

func (h *Executor) exchange(ctx context.Context, a converge.Action) error {
	if h.hands.modules == nil {
		return errors.New("this agent is not able to")
	}
	if err := h.remember(ctx); err != nil {
		return err
	}
	h.hands.seen.probes, h.hands.probing = converge.Probes{}, 0
	h.log.Info("exchanging", "module", a.Object)
	return h.hands.modules.Exchange(ctx, a.Object)
}
