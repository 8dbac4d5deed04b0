package executor

import (
	"context"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/model/restart"
)

// renewer is what *unit.Systemd can do beyond Units.
type renewer interface {
	Renew(ctx context.Context, names []string, patience time.Duration) (renewed, unable []string)
}

// renewShare divides verify-within into the time for which a service's old workers may finish their requests.
const renewShare = 10

// renewable returns those of some units that may replace their own code instead of a restart. A drained host
// has no clients to spare. changed are the updated packages, and since is the argument of Services.
func (h *Executor) renewable(ctx context.Context, rules restart.Rules, units, changed []string, since time.Time) []string {
	if _, able := h.hands.Units.(renewer); !able || h.Drains() {
		return nil
	}
	services, _ := h.Services(ctx, since) // without them, all are restarted
	return rules.Renewable(services, units, changed)
}

// renew returns the renewable units that have replaced all their old code, and those that could not start new
// processes and must keep running. The others need a restart.
func (h *Executor) renew(ctx context.Context, units []string, since time.Time) (renewed, unable []string) {
	r, able := h.hands.Units.(renewer)
	if !able || len(units) == 0 {
		return nil, nil
	}
	if renewed, unable = r.Renew(ctx, units, h.hands.within/renewShare); len(renewed) == 0 {
		return nil, unable
	}
	services, _ := h.Services(ctx, since) // without them, nothing is verified
	return slices.DeleteFunc(renewed, func(name string) bool {
		return !slices.ContainsFunc(services, func(s restart.Service) bool { return s.Unit == name && s.Stale == "" })
	}), unable
}
