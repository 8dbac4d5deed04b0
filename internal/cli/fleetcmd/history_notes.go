package fleetcmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/nearest"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// historyNotes returns the warnings about a query's selector. If the query has found nothing, it adds
// which filter matches nothing and when the history begins, so that nobody concludes "never patched".
// It leaves out what it cannot find out.
func historyNotes(ctx context.Context, c *api.Client, q api.HistoryQuery, found bool) []string {
	nobody, notes := cmdutil.SelectorWarnings(ctx, c, q.Select)
	if found {
		return notes
	}
	if nobody != "" {
		notes = []string{nobody}
	}
	const missing = "changes from before the server kept a history, and those older than its history-retention, are not listed"
	oldest, err := c.HistoryPage(ctx, api.HistoryQuery{}, api.PageOptions{Limit: 1})
	switch {
	case err != nil:
		return notes
	case len(oldest.Items) == 0:
		return append(notes, "note: the history is empty; "+missing)
	}
	if q.Package != "" && lacksEntries(ctx, c, api.HistoryQuery{Package: q.Package}) {
		notes = append(notes, fmt.Sprintf("warning: --package %.80s matches no recorded change on any host; %s", q.Package, packageHint(ctx, c, q)))
	}
	if q.Rollout != "" && lacksEntries(ctx, c, api.HistoryQuery{Rollout: q.Rollout}) {
		notes = append(notes, fmt.Sprintf(`warning: --rollout %s matches no recorded change on any host; run "afloat rollout list"`, q.Rollout))
	}
	if anyTime := withoutPeriod(q); anyTime != q && len(notes) == 0 && !lacksEntries(ctx, c, anyTime) {
		notes = append(notes, "note: there are such changes outside the period of --since and --until")
	}
	return append(notes, fmt.Sprintf("note: the history begins at %s; %s", humanize.Time(oldest.Items[0].Time), missing))
}

func withoutPeriod(q api.HistoryQuery) api.HistoryQuery {
	q.Since, q.Until = time.Time{}, time.Time{}
	return q
}

func lacksEntries(ctx context.Context, c *api.Client, q api.HistoryQuery) bool {
	page, err := c.HistoryPage(ctx, q, api.PageOptions{Limit: 1})
	return err == nil && len(page.Items) == 0
}

// packageHint looks for the nearest name in one page of the history, because all of it may have millions of entries.
func packageHint(ctx context.Context, c *api.Client, q api.HistoryQuery) string {
	name := nearest.Hyphens(q.Package)
	if packages.IsAdvisoryID(name) {
		return `it takes a package; for the hosts that have the fix of a CVE, run "afloat cve exposure CVE"`
	}
	if bare := nearest.Bare(name); bare != "" && !lacksEntries(ctx, c, api.HistoryQuery{Package: bare}) {
		return nearest.Hint(bare)
	}
	known := map[string]bool{}
	q.Package = ""
	page, _ := c.HistoryPage(ctx, q, api.PageOptions{Limit: api.MaxPageSize}) // without it there is no spelling to offer
	for _, e := range page.Items {
		for _, item := range e.Items {
			if item.Kind == api.HistoryPackage {
				known[item.Name], known[item.Source] = true, true
			} else {
				known[item.Name], known[item.From], known[item.To] = true, true, true
			}
		}
	}
	return cmp.Or(nearest.Name(name, slices.Collect(maps.Keys(known))), "leave it out to see the names")
}
