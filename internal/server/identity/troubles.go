package identity

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/attention"
	"github.com/afloat-project/afloat/internal/server/contact"
	"github.com/afloat-project/afloat/internal/server/doctor"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/scope"
)

const (
	// cutOffShown is how long a group of ephemeral hosts that has vanished is reported.
	cutOffShown = 7 * 24 * time.Hour
	// RetireWithin is how long old keys may stay active before that needs attention.
	RetireWithin = 7 * 24 * time.Hour
)

// IdentityAlerts returns the alerts for machines that get no updates because of their identity.
// A caller who is limited to some hosts gets only those of machines with matching, proven labels.
func (s *Manager) IdentityAlerts(ctx context.Context) ([]api.Alert, error) {
	foreign, err := s.withForeignKey(ctx)
	if err != nil {
		return nil, err
	}
	sc := scope.Of(ctx)
	return loop.Look(ctx, s.loop.Reader, func(f *loop.Fleet) ([]api.Alert, error) {
		s.pruneUnknown(f)
		var shared attention.Hosts
		for _, h := range f.Hosts.Shared() {
			if h.In(sc) {
				shared.Add(h.ID(), h.Name())
			}
		}
		return slices.Concat(attention.SharedIdentity(shared), s.cutOffAlerts(f, sc), s.unknownAlert(sc), attention.ForeignOrderKey(foreign, enrol.KeysFile)), nil
	})
}

// withForeignKey returns the hosts that trust an order key which this server does not have, as after a
// restore from before a rotation. Behind a reverse proxy they stay online, but refuse every order.
func (s *Manager) withForeignKey(ctx context.Context) (found attention.Hosts, err error) {
	own := map[string]bool{"": true} // an older agent names no key
	for _, g := range s.keys.Keys().All {
		own[g.OrderKeyID()] = true
	}
	err = s.loop.Walk(ctx, func(_ *loop.Fleet, h *contact.Host) {
		if !own[h.Status().Report.OrderKey] {
			found.Add(h.ID(), h.Name())
		}
	})
	return found, err
}

func (s *Manager) unknownAlert(sc scope.Scope) []api.Alert {
	all, more := s.unknown.List(s.clock.Now())
	var names []string
	for _, h := range all {
		if proven := h.Proof == enrol.ProofKey; !sc.Limited() || proven && sc.Has(h.Labels) {
			names = append(names, h.Name)
		}
	}
	return attention.UnknownMachines(names, more && !sc.Limited(), sc.Limited())
}

// cutOffAlerts reports each token whose last hosts timed out together without announcing a shutdown.
// A network fault does that, and it also keeps their replacements from joining.
func (s *Manager) cutOffAlerts(f *loop.Fleet, sc scope.Scope) (alerts []api.Alert) {
	vanished, wall := map[string][]*contact.Host{}, s.clock.Wall()
	for id := range f.Inventory.Departed {
		h := f.Hosts.Host(id)
		reg, last := h.Registration(), &h.Status().Report
		unannounced := last.Boot != "" && last.Going != wire.GoingOff && last.Going != wire.GoingDown
		// A restored server does not know whether they have returned since the backup.
		recent := wall.Sub(reg.Revoked) < cutOffShown || wall.Sub(s.lastRestore.At) < cutOffShown
		if reg.TimedOut() && unannounced && h.In(sc) && recent {
			vanished[reg.Token] = append(vanished[reg.Token], h)
		}
	}
	for _, token := range slices.Sorted(maps.Keys(vanished)) {
		emptied := s.uses.EmptySince(token)
		var last attention.Hosts
		for _, h := range vanished[token] {
			if !emptied.IsZero() && emptied.Sub(h.Registration().Revoked) <= inventory.OfflineAfter {
				last.Add(h.ID(), h.Name())
			}
		}
		if len(last.IDs) > 1 {
			alerts = append(alerts, attention.CutOff(token, last))
		}
	}
	return alerts
}

// RefusedJoins returns an alert for each token with which new machines have recently failed to join.
func (s *Manager) RefusedJoins() (alerts []api.Alert) {
	for _, r := range s.uses.Refused(s.clock.Wall()) {
		alerts = append(alerts, attention.JoinRefused(r.Token, r.Err))
	}
	return alerts
}

// CredentialAlerts returns an alert for an unfinished key rotation, and for each kind of credential that is about to expire.
func (s *Manager) CredentialAlerts(ctx context.Context) (alerts []api.Alert) {
	if active := s.keys.Keys().Active(); len(active) > 1 && s.clock.Wall().Sub(active[1].Created) >= RetireWithin {
		alerts = append(alerts, attention.KeysNotRetired(active[1].Created))
	}
	for _, e := range doctor.FirstDue(s.Expiries(ctx)) {
		alerts = append(alerts, attention.Expiring(string(e.Kind), e.Text+"; "+e.Advice, e.Command))
	}
	return alerts
}
