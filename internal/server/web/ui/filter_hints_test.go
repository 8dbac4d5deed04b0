package ui

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

func TestFiltersOfferTheNearestSpelling(t *testing.T) {
	g := newRolloutRig(t, "web-1", "db-1")
	admin, limited := g.signIn(httpapi.Admin, ""), g.signIn(httpapi.Operator, "name=web-1")
	for _, path := range []string{"/hosts", "/edit-hosts", "/fixes", "/updates", "/cves", "/reports"} {
		admin.get(path+"?select=env%3Dprdo", "No host matches env=prdo; did you mean prod?")
		admin.get(path+"?select=name!%3Ddb1", "spares no host with name=db1", "did you mean db-1?")
		if page := admin.get(path + "?select=env%3Dprod"); strings.Contains(page, "filter-hint") {
			t.Errorf("%s doubts a correct selector", path)
		}
	}
	admin.get("/hosts?q=wbe-1", "Did you mean web-1?")
	for _, query := range []string{"q=bd-1", "select=name%3Ddb1"} {
		if page := limited.get("/hosts?" + query); strings.Contains(page, "db-1") {
			t.Errorf("%s reveals a host outside the key's limit", query)
		}
	}
}

func TestHostListShowsPauses(t *testing.T) {
	g := newRolloutRig(t, "web-1", "db-1")
	operator := g.signIn(httpapi.Operator, "")
	operator.post("/hosts/db-1/pause", url.Values{"until": {"7d"}, "reason": {"load test"}}, http.StatusSeeOther)
	g.settle()
	if page := operator.get("/hosts?status=paused", ">db-1</a>", "Paused"); strings.Contains(page, ">web-1</a>") {
		t.Error("web-1 is listed as paused")
	}
}
