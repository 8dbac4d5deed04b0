package commands

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/identity"
	"github.com/afloat-project/afloat/internal/server/store"
)

// Up to release 0.3.0, a pause or an abort left a revert running. In 0.3.1 it stopped the revert. Scripts
// depend on either, so each server keeps the meaning that it had. The first start decides, and stores the
// answer under revertDefaultName, so that it follows the data into backups and clusters.
const revertDefaultName = "revert-default"

// RevertSetting is what a pause or an abort does to a revert if the request does not choose. It is safe for concurrent use.
type RevertSetting struct {
	store    *store.Store
	changing sync.Mutex // held during a change, so that keeps follows the store's order
	keeps    atomic.Bool
}

// LoadRevertSetting reads the setting, or decides it at the first start. It must run before
// identity.LoadSocketRights and before this server appends to the rollout log, because both would look like earlier releases' traces.
func LoadRevertSetting(ctx context.Context, st *store.Store) (*RevertSetting, error) {
	stored, err := st.Kept(ctx, revertDefaultName)
	if err != nil {
		return nil, err
	}
	s, choice := &RevertSetting{store: st}, api.RevertChoice(stored)
	if choice.Valid() {
		s.keeps.Store(choice == api.RevertKeep)
		return s, nil
	}
	if choice != "" {
		return nil, fmt.Errorf("read %s: unknown value %.40q: a newer release of afloat may have written it; run that release", revertDefaultName, choice)
	}
	if choice, err = inheritedChoice(ctx, st); err != nil {
		return nil, fmt.Errorf("find the releases that have run this server: %w", err)
	}
	return s, s.set(ctx, choice)
}

// inheritedChoice returns the meaning of the releases that have led with a store. Even an idle one leaves a trace:
// every leader begins with an entry in the rollout log, and 0.3.1 stores the socket rights before that.
func inheritedChoice(ctx context.Context, st *store.Store) (api.RevertChoice, error) {
	ranStopping, err := identity.HasSocketRights(ctx, st)
	if err != nil {
		return "", err
	}
	last, err := st.Events.Last(ctx)
	if err != nil {
		return "", err
	}
	isNew := last == 0 && !st.Short
	if ranStopping || isNew {
		return api.RevertStop, nil
	}
	return api.RevertKeep, nil
}

// Choice returns the setting.
func (s *RevertSetting) Choice() api.RevertChoice {
	if s.keeps.Load() {
		return api.RevertKeep
	}
	return api.RevertStop
}

func (s *RevertSetting) set(ctx context.Context, choice api.RevertChoice) error {
	s.changing.Lock()
	defer s.changing.Unlock()
	if err := s.store.Keep(ctx, revertDefaultName, []byte(choice)); err != nil {
		return err
	}
	s.keeps.Store(choice == api.RevertKeep)
	return nil
}

// RevertDefault returns what a pause or an abort without a choice does to a revert.
func (s *Desk) RevertDefault() api.RevertChoice { return s.reverts.Choice() }

// SetRevertDefault changes RevertDefault to a valid choice. Reverts stay as they are.
func (s *Desk) SetRevertDefault(ctx context.Context, who audit.Actor, choice api.RevertChoice, why string) error {
	return s.auditor.Act(ctx, who, "server.revert-default", string(choice), func() (string, error) {
		return strings.TrimSpace(why), s.reverts.set(context.WithoutCancel(ctx), choice) // a canceled write could leave the store and keeps apart
	})
}

// KeepsRevert reports whether a command leaves a revert as it is. The request's choice may be empty.
// A resume continues a stopped revert on every server, because no revert could stop up to release 0.3.0.
func (s *Desk) KeepsRevert(verb api.RolloutVerb, requested api.RevertChoice) bool {
	return verb.Halts() && cmp.Or(requested, s.RevertDefault()) == api.RevertKeep
}
