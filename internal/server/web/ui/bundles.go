package ui

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server"
	"github.com/afloat-project/afloat/internal/server/view"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

func init() { register((*Pages).bundlesArea) }

func (p *Pages) bundlesArea() area {
	return area{
		views: []viewRoute{{path: "/bundles", reach: httpapi.Shared, template: "bundles", title: "Bundles", live: true, data: p.bundlesPage}},
		routes: []route{
			{"POST /bundles/withdraw", httpapi.Operator, httpapi.FleetWide, p.action("/bundles", p.withdrawBundle)},
			{"POST /bundles/allow", httpapi.Operator, httpapi.FleetWide, p.action("/bundles", p.allowBundle)},
		},
	}
}

type bundlesView struct {
	Search string
	Rows   []bundleRow
	Sort   sorting
	Pager  pager
	Feeds  []feedRow
}

type feedRow struct{ api.Feed }

// Badge returns the feed's state as a badge.
func (f feedRow) Badge() badge {
	tones := map[string]tone{api.FeedOK: toneGood, api.FeedWaiting: toneWarn, api.FeedUnreachable: toneWarn}
	return badge{cmp.Or(tones[f.State], toneBad), cmp.Or(map[string]string{api.FeedOK: "OK"}[f.State], capitalize(f.State))}
}

type bundleRow struct{ api.Bundle }

const rowsPerPage = 25

// Badge returns the bundle's state as a badge.
func (b bundleRow) Badge() badge {
	if b.Suspect {
		return badge{toneWarn, "Suspect"}
	}
	tones := map[api.BundleState]tone{api.BundlePresent: toneGood, api.BundleReverted: toneWarn}
	return badge{cmp.Or(tones[b.State], toneBad), capitalize(string(b.State))}
}

func (p *Pages) bundlesPage(r *http.Request, _ audit.Actor) (any, error) {
	all, err := p.server.Bundles(r.Context())
	if err != nil {
		return nil, err
	}
	v := bundlesView{Search: strings.TrimSpace(r.URL.Query().Get("q")), Sort: sortingOf(r, "-added", "name", "kernel", "state")}
	for _, f := range p.server.Feeds.List() {
		v.Feeds = append(v.Feeds, feedRow{f})
	}
	var rows []bundleRow
	for _, b := range all {
		m := b.Manifest
		text := strings.Join(append([]string{m.Name, m.Kernel.Release, string(b.Digest), bundleRow{b}.Badge().Text}, m.CVEs...), " ")
		if strings.Contains(strings.ToLower(text), strings.ToLower(v.Search)) {
			rows = append(rows, bundleRow{b})
		}
	}
	slices.SortStableFunc(rows, func(a, b bundleRow) int {
		switch v.Sort.Key {
		case "name":
			return v.Sort.directed(view.CompareNatural(a.Manifest.Name, b.Manifest.Name))
		case "kernel":
			return v.Sort.directed(view.CompareNatural(a.Manifest.Kernel.Release, b.Manifest.Kernel.Release))
		case "state":
			return v.Sort.directed(cmp.Compare(a.Badge().Text, b.Badge().Text))
		}
		return v.Sort.directed(a.Added.Compare(b.Added))
	})
	v.Rows, v.Pager = paginate(r, rows, rowsPerPage)
	return v, nil
}

// noteBundles adds the page to the menu once the server has a bundle or a feed.
func (p *Pages) noteBundles(ctx context.Context) {
	if !p.hasBundles.Load() {
		all, _ := p.server.Bundles(ctx) // after an error, the next call tries again
		p.hasBundles.Store(len(all)+len(p.server.Feeds.List()) > 0)
	}
}

func (p *Pages) withdrawBundle(r *http.Request, who audit.Actor) error {
	b, err := p.server.WithdrawAsOperator(r.Context(), who, posted(r, "digest"), posted(r, "reason"))
	if err == nil && len(b.Shards) > 0 {
		return &server.RefusedError{Code: reason.InvalidState, Partial: true, Reason: "the bundle is withdrawn here, but these shards have not confirmed it: " + strings.Join(b.Shards, ", ")}
	}
	return err
}

func (p *Pages) allowBundle(r *http.Request, who audit.Actor) error {
	return p.server.Allow(r.Context(), who, posted(r, "name"), posted(r, "reason"))
}
