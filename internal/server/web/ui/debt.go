package ui

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/view"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

func init() { register((*Pages).debtArea) }

func (p *Pages) debtArea() area {
	return area{views: []viewRoute{{path: "/debt", reach: httpapi.Scoped, template: "debt", title: "Reboot debt", section: "/fixes", live: true, shared: keyDebts, data: p.debtPage}}}
}

type debtView struct {
	Search   string
	Total    int
	Tiles    []tile
	Outlooks []string
	Rows     []debtRow
	Sort     sorting
	Pager    pager
}

type debtRow struct {
	*api.RebootDebt
	Status badge
}

const dueSoon = 7 * 24 * time.Hour

// debts returns the hosts that owe a reboot. The caller must not change the result.
func (p *Pages) debts(ctx context.Context) ([]api.RebootDebt, error) {
	debts, err := p.memo.Get(memoKey(ctx, keyDebts), nil, func() (any, error) { return p.server.Debts(ctx) })
	if err != nil {
		return nil, err
	}
	return debts.([]api.RebootDebt), nil
}

func (p *Pages) debtPage(r *http.Request, _ audit.Actor) (any, error) {
	debts, err := p.debts(r.Context())
	if err != nil {
		return nil, err
	}
	return debtsOf(r, debts, time.Now()), nil
}

func debtsOf(r *http.Request, debts []api.RebootDebt, now time.Time) debtView {
	v := debtView{Search: strings.TrimSpace(r.URL.Query().Get("q")), Total: len(debts), Sort: sortingOf(r, "due", "name", "since", "-patches"), Pager: pagerOf(r, hostsPerPage)}
	top := view.NewTop(v.Pager.Offset+v.Pager.Size, debtOrder(v.Sort))
	search, oldest := strings.ToLower(v.Search), now
	var matching, overdue, soon int
	for i := range debts {
		d := &debts[i]
		switch {
		case d.Due.IsZero():
		case now.After(d.Due):
			overdue++
		case d.Due.Sub(now).Round(24*time.Hour) <= dueSoon: // rounded as the rows show it
			soon++
		}
		if d.Since.Before(oldest) {
			oldest = d.Since
		}
		if d.Outlook != "" && !slices.Contains(v.Outlooks, d.Outlook) {
			v.Outlooks = append(v.Outlooks, d.Outlook)
		}
		if strings.Contains(strings.ToLower(d.Name), search) || strings.Contains(strings.ToLower(d.Kernel), search) {
			matching++
			top.Add(d)
		}
	}
	v.Pager = v.Pager.withTotal(matching)
	for _, d := range top.Sorted()[v.Pager.Offset:] {
		v.Rows = append(v.Rows, debtRow{d, debtStatus(d, now)})
	}
	v.Tiles = []tile{
		{Label: "Hosts", Value: number(len(debts))},
		{Label: "Overdue", Value: number(overdue), Tone: toneIf(overdue > 0, toneBad)},
		{Label: "Due within 7 days", Value: number(soon), Tone: toneIf(soon > 0, toneWarn)},
		{Label: "Oldest debt", Value: roughly(now.Sub(oldest))},
	}
	return v
}

func debtOrder(s sorting) func(a, b *api.RebootDebt) int {
	return func(a, b *api.RebootDebt) int {
		order := 0
		switch s.Key {
		case "due":
			order = compareDue(a.Due, b.Due)
		case "since":
			order = a.Since.Compare(b.Since)
		case "patches":
			order = a.Patches - b.Patches
		case "name":
			order = view.CompareNatural(a.Name, b.Name)
		}
		if order != 0 {
			return s.directed(order)
		}
		return cmp.Or(view.CompareNatural(a.Name, b.Name), strings.Compare(a.Host, b.Host))
	}
}

// compareDue orders times ascending, with the zero time, which means never, last.
func compareDue(a, b time.Time) int {
	if a.IsZero() != b.IsZero() {
		return b.Compare(a)
	}
	return a.Compare(b)
}

func debtStatus(d *api.RebootDebt, now time.Time) badge {
	switch {
	case d.Due.IsZero():
		return badge{toneNeutral, "No deadline"}
	case now.After(d.Due):
		return badge{toneBad, "Overdue"}
	case d.Late:
		return badge{toneWarn, "Forecast late"}
	}
	return badge{toneGood, "On time"}
}
