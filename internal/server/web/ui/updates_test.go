package ui

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

var patchLink = regexp.MustCompile(`button small(?: patch)?" href="/(?:new|fix)\?([^"]*)"`)

// patchLinks returns the queries of a page's buttons for one fix, in order.
func patchLinks(page string) string {
	var queries []string
	for _, m := range patchLink.FindAllStringSubmatch(page, -1) {
		queries = append(queries, strings.ReplaceAll(m[1], "&amp;", "&"))
	}
	return strings.Join(queries, " ")
}

func TestUpdatesAreSortedAndPrepareRollouts(t *testing.T) {
	report := api.UpdateReport{Packages: []api.PendingPackage{
		{Name: "vim", Version: "<blink>", Hosts: api.HostSample{Count: 9}},
		{Name: "curl", Security: true, Hosts: api.HostSample{Count: 5}},
		{Name: "ssl", Security: true, Severity: "critical", CVEs: []string{"CVE-2026-1"}, Hosts: api.HostSample{Count: 1}},
		{Name: "xz", Security: true, Severity: "low", Hosts: api.HostSample{Count: 7}},
	}}
	for query, want := range map[string]string{
		"":                            "subject=ssl subject=xz subject=curl subject=vim",
		"sort=severity":               "subject=vim subject=curl subject=xz subject=ssl",
		"sort=-hosts":                 "subject=vim subject=xz subject=curl subject=ssl",
		"q=cve-2026&select=env%3Dweb": "select=env%3Dweb&subject=ssl",
	} {
		r := httptest.NewRequest(http.MethodGet, "/updates?"+query, nil)
		v := updatesView{By: api.ByPackage}
		v.fixFilter, _ = newFixFilter(r, updateOrders...)
		v.fill(r, report)
		if got := patchLinks(renderFor(t, "updates", httpapi.Operator, v)); got != want {
			t.Errorf("%s: got %s", query, got)
		}
		if got := patchLinks(renderFor(t, "updates", httpapi.Viewer, v)); got != "" {
			t.Errorf("a viewer is offered %s", got)
		}
	}
}

func TestUpdatesShowTheirObstacles(t *testing.T) {
	r := httptest.NewRequest(http.MethodGet, "/updates", nil)
	v := updatesView{By: api.ByPackage}
	v.fixFilter, _ = newFixFilter(r, updateOrders...)
	v.fill(r, api.UpdateReport{Packages: []api.PendingPackage{{Name: "nginx", Version: "1.1",
		Obstacles: []api.UpdateObstacle{{Code: "package-blocked", Rollout: "r7", Detail: "<b>it failed"}}}}})
	if page := renderFor(t, "updates", httpapi.Viewer, v); !strings.Contains(page, "r7") || !strings.Contains(page, "&lt;b&gt;it failed") {
		t.Errorf("the page lacks the rollout or the escaped detail:\n%s", page)
	}
}

func TestCVEsAreSorted(t *testing.T) {
	row := func(id cve.ID, class cve.Class, severity string, score float64, hosts int) cve.Row {
		return cve.Row{ID: id, Class: class, Severity: severity, Score: score, ExposedHosts: hosts}
	}
	judged := []cve.Row{row("A", cve.Runs, "high", 7, 2), row("B", cve.Runs, "critical", 5, 8), row("C", cve.NotLoaded, "critical", 9.8, 4), row("D", cve.FixedLive, "critical", 10, 0)}
	for query, want := range map[string]cve.ID{"": "ABC", "sort=-severity": "CBA", "sort=-hosts": "BCA", "show=other": "D"} {
		r := httptest.NewRequest(http.MethodGet, "/cves?"+query, nil)
		v := cvesView{Show: r.URL.Query().Get("show")}
		v.fixFilter, _ = newFixFilter(r, cveOrders...)
		v.fill(r, judged)
		var got cve.ID
		for _, row := range v.Rows {
			got += row.ID
		}
		if got != want || v.Listed != 3 || v.Others != 1 {
			t.Errorf("%s: got %s, %+v", query, got, v)
		}
	}
}

func TestInvalidSelectorKeepsTheFilter(t *testing.T) {
	viewer := newRolloutRig(t, "web-1").signIn(httpapi.Viewer, "")
	viewer.get("/updates", "No host has reported its updates")
	viewer.request(http.MethodGet, "/updates?q=ssl&select=%3Cblink%3E+in", nil, http.StatusBadRequest, `id="select-note" class="error"`, `value="<blink> in"`, `value="ssl"`)
}
