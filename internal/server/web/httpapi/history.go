package httpapi

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/auditlog"
)

const historyList = "history"

// history is always paged, because the whole list can have millions of entries.
func (o *API) history() handler {
	h := plain[[]api.HistoryEntry](nil)
	h.paged, h.handle = true, func(r *http.Request, _ audit.Actor) (any, error) { return o.historyPage(r) }
	return h
}

func (o *API) historyPage(r *http.Request) (page, error) {
	p, err := parsePage(r, historyList)
	if err != nil {
		return page{}, err
	}
	from, err := strconv.ParseUint(cmp.Or(p.after, "0"), 10, 64)
	if err != nil {
		return page{}, badCursor(r)
	}
	q, err := o.historyQuery(r)
	if err != nil {
		return page{}, BadRequest(err)
	}
	entries, next, err := o.server.History.Page(r.Context(), q, from, cmp.Or(p.limit, api.MaxPageSize))
	if next == 0 {
		return page{body: entries}, err
	}
	return page{entries, cursorAfter(historyList, strconv.FormatUint(next, 10))}, err
}

func (o *API) historyQuery(r *http.Request) (api.HistoryQuery, error) {
	q, now := r.URL.Query(), o.server.WallTime()
	query := api.HistoryQuery{Host: r.PathValue("name"), Select: q.Get("select"), Package: q.Get("package"), Rollout: q.Get("rollout")}
	var p auditlog.Period
	if q.Has("since") {
		if err := p.SetSince(q.Get("since"), now); err != nil {
			return query, fmt.Errorf("invalid since: %w", err)
		}
	}
	if q.Has("until") {
		if err := p.SetUntil(q.Get("until"), now); err != nil {
			return query, fmt.Errorf("invalid until: %w", err)
		}
	}
	query.Since, query.Until = p.Since, p.Until
	_, err := fleet.ParseSelector(query.Select)
	return query, err
}
