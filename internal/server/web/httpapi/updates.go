package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/advisory"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server"
	"github.com/afloat-project/afloat/internal/server/catalog"
)

func (o *API) updates(r *http.Request, _ audit.Actor) (api.UpdateReport, error) {
	q := api.UpdateQuery{By: cmp.Or(r.URL.Query().Get("by"), api.ByPackage), Match: r.URL.Query().Get("match")}
	sel, err := fleet.ParseSelector(r.URL.Query().Get("select"))
	if err == nil {
		q.Security, err = parseBool("security", r.URL.Query().Get("security"))
	}
	if err == nil && !slices.Contains([]string{api.ByPackage, api.ByAdvisory, api.ByHost}, q.By) {
		err = fmt.Errorf("cannot list updates by %.80q: use package, advisory or host", q.By)
	}
	if err != nil {
		return api.UpdateReport{}, BadRequest(err)
	}
	snapshot, err := pendingUpdates(r.Context(), o.server, sel)
	if err != nil {
		return api.UpdateReport{}, err
	}
	return snapshot.Report(q), nil
}

// addAdvisories takes an advisory file as the request's body.
func (o *API) addAdvisories(r *http.Request, who audit.Actor) ([]api.AdvisoryFeed, error) {
	replace, err := parseBool("replace", r.URL.Query().Get("replace"))
	if err != nil {
		return nil, BadRequest(err)
	}
	d, err := advisory.Decode(r.Body)
	if err != nil {
		return nil, BadRequest(fmt.Errorf("read advisories: %w", err))
	}
	return o.server.Updates.Import(r.Context(), who, d, replace)
}

func parseBool(name, text string) (bool, error) {
	value, err := strconv.ParseBool(cmp.Or(text, "false"))
	if err != nil {
		return false, fmt.Errorf("invalid %s %.80q: use true or false", name, text)
	}
	return value, nil
}

func pendingUpdates(ctx context.Context, s *server.Server, sel fleet.Selector) (*catalog.Snapshot, error) {
	snapshot := &catalog.Snapshot{}
	return snapshot, s.InspectHosts(ctx, func(st *state.State, v *inventory.Inventory, hosts []fleet.HostID, now time.Time) {
		snapshot.Add(st, v, hosts, sel, now)
	})
}

// updateCauses returns why a host does not get its package updates.
func updateCauses(ctx context.Context, s *server.Server, id fleet.HostID) ([]api.Cause, error) {
	var snapshot catalog.Snapshot
	if err := s.Inspect(ctx, func(st *state.State, v *inventory.Inventory, now time.Time) {
		snapshot.Add(st, v, []fleet.HostID{id}, fleet.Selector{}, now)
	}); err != nil {
		return nil, err
	}
	return snapshot.Explain(), nil
}
