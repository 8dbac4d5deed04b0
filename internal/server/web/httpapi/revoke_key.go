package httpapi

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

// PoliciesByKey returns the names of the stored policies that are not suspended, by the ID of the API key that last applied them.
func (o *API) PoliciesByKey(r *http.Request) (map[string][]string, error) {
	byKey := map[string][]string{}
	err := o.server.Inspect(r.Context(), func(s *state.State, _ *inventory.Inventory, _ time.Time) {
		for _, name := range slices.Sorted(maps.Keys(s.Standing)) {
			if p := s.Standing[name]; p.Suspended == "" {
				byKey[enrol.KeyOf(p.By)] = append(byKey[enrol.KeyOf(p.By)], name)
			}
		}
	})
	if err != nil {
		return nil, err
	}
	return byKey, nil
}

// RevokeKey revokes an API key, and then lists or suspends its policies.
func (o *API) RevokeKey(r *http.Request, who audit.Actor, req api.RevokeKeyRequest) (out api.RevokedKey, err error) {
	if out.ID, err = o.server.KeyID(r.Context(), req.ID); err == nil {
		err = o.server.RevokeAccess(r.Context(), who, out.ID)
	}
	if err != nil {
		return out, err
	}
	byKey, err := o.PoliciesByKey(r)
	out.Policies = byKey[out.ID]
	for req.SuspendPolicies && err == nil && len(out.Policies) > 0 {
		if _, err = o.ControlPolicy(r, who, state.PolicySuspend, api.IDRequest{ID: out.Policies[0], Reason: "API key " + out.ID + " was revoked"}); err == nil {
			out.Suspended, out.Policies = append(out.Suspended, out.Policies[0]), out.Policies[1:]
		}
	}
	if err != nil {
		return out, fmt.Errorf("key %s is revoked, but its policies may still run: %w", out.ID, err)
	}
	return out, nil
}

func (o *API) revokeKeyInPath(r *http.Request, who audit.Actor, req api.RevokeKeyOptions) (api.RevokedKey, error) {
	return o.RevokeKey(r, who, api.RevokeKeyRequest{ID: r.PathValue("id"), SuspendPolicies: req.SuspendPolicies})
}
