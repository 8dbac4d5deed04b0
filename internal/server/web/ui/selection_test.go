package ui

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

func TestSelectionAndPromotionReachThePolicy(t *testing.T) {
	p := parse(t, edit(Prefill(nil, "packages", nil), "packages.minSeverity", "high", "packages.from", "staging", "packages.provenFor", "2d",
		"waves.0.size", "100%", "waves.0.approval", "required", "waves.0.windows", "Mon,Wed 09:00-17:00 UTC; Sat 01:00-05:00 UTC"))
	if o, w := p.Packages, p.Waves[0]; o.MinSeverity != "high" || o.From != "staging" || o.ProvenFor != 48*time.Hour || !w.Approval || len(w.Windows) != 2 {
		t.Errorf("got %+v", p)
	}
	p = parse(t, edit(Prefill(url.Values{"cve": {"CVE-2024-6387"}}, "", nil), "packages.then", "reboot"))
	if !p.Target.CVE || p.Packages.Then != "reboot" {
		t.Errorf("got %+v", p)
	}
}

func TestFixButtonNamesTheAdvisory(t *testing.T) {
	for id, want := range map[string]string{"RHSA-2024:4312": "RHSA-2024:4312", "CVE-2024-6387": "CVE-2024-6387", "TEMP-0000000-ABCDEF": "ssh"} {
		r, v := httptest.NewRequest(http.MethodGet, "/updates", nil), updatesView{By: api.ByAdvisory}
		v.fixFilter, _ = newFixFilter(r, updateOrders...)
		v.fill(r, api.UpdateReport{Advisories: []api.PendingAdvisory{{ID: id, Packages: []string{"ssh"}}}})
		query, err := url.ParseQuery(patchLinks(renderFor(t, "updates", httpapi.Operator, v)))
		if got := query.Get("subject"); err != nil || got != want {
			t.Errorf("the subject is %s, want %s (%v)", got, want, err)
		}
	}
}
