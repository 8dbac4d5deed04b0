package ui

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/server/view"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

func TestHostList(t *testing.T) {
	p := newPages(t, nil)
	enrollHost(t, p, "web-10", "prod", "6.1.9")
	enrollHost(t, p, "web-4", "prod", "")
	enrollHost(t, p, "db-1", "staging", "6.1.10<b>")
	user := newVisitor(t, p, grant{role: httpapi.Viewer})
	for query, want := range map[string]string{
		"":                           "db-1 web-4 web-10",
		"q=web-4":                    "web-4",
		"q=name%3Dweb-*":             "web-4 web-10",
		"q=debian+prod":              "web-10",
		"select=env%3Dstaging":       "db-1",
		"status=offline":             "web-4",
		"status=online&sort=-kernel": "db-1 web-10",
		"sort=-status":               "web-4 db-1 web-10",
		"sort=-name&page=99":         "web-10 web-4 db-1",
		"q=nothing":                  "",
	} {
		if got := listedHosts(user.get("/hosts?" + query)); got != want {
			t.Errorf("?%s lists %q, want %q", query, got, want)
		}
	}
	wantAll(t, user.get("/hosts?q=db&status=online"), "6.1.10&lt;b&gt;", "debian 12", "agent 1.2.3", `href="/hosts?q=db&amp;sort=kernel&amp;status=online"`)
	wantAll(t, user.get("/"), `href="/hosts?status=offline">View offline hosts`)
	for field, value := range map[string]string{"select": "name=web-*", "q": "env!=prod", "by": "a b"} {
		page := mainOf(user.send("/hosts?"+url.Values{field: {value}}.Encode(), nil, http.StatusBadRequest))
		if got := invalidFields(page); got != field {
			t.Errorf("%s=%s marks the fields %q", field, value, got)
		}
		wantAll(t, page, `value="`+value+`"`)
	}
	wantAll(t, mainOf(user.send("/hosts?status=x", nil, http.StatusBadRequest)), "Unknown status")
}

func TestBulkActions(t *testing.T) {
	p := newPages(t, nil)
	web, twin := string(enrollHost(t, p, "web-1", "prod", "6.1.0")), string(enrollHost(t, p, "twin", "prod", "6.1.0"))
	enrollHost(t, p, "other", "staging", "6.1.0")
	admin := newVisitor(t, p, grant{role: httpapi.Admin})
	admin.send("/edit-hosts", url.Values{"select": {"name=other"}, "set": {"name=twin"}}, http.StatusOK)
	for _, tc := range []struct {
		user visitor
		form url.Values
		want string
	}{
		{admin, url.Values{"host": {web}, "select": {"env=prod"}}, "/new?select=name in (web-1)"},
		{admin, url.Values{"host": {twin}, "next": {"edit"}}, "/edit-hosts?select=host in (" + twin + ")"},
		{admin, url.Values{"select": {"env=prod"}}, "/new?select=env=prod"},
		{newVisitor(t, p, grant{role: httpapi.Operator, hosts: "env=prod"}), url.Values{"host": {web}}, "/new?select=env=prod,name in (web-1)"},
	} {
		if got, _ := url.QueryUnescape(tc.user.send("/do/select-hosts", tc.form, http.StatusSeeOther).Header().Get("Location")); got != tc.want {
			t.Errorf("%v leads to %q, want %q", tc.form, got, tc.want)
		}
	}
	for _, form := range []url.Values{{}, {"host": {"gone"}}, {"host": {web + "),env in (prod"}}} {
		admin.send("/do/select-hosts", form, http.StatusBadRequest)
	}

	admin.send("/edit-hosts", url.Values{"mode": {"observe"}}, http.StatusBadRequest)
	wantAll(t, mainOf(admin.send("/edit-hosts", url.Values{"select": {"env=prod"}, "mode": {"observe"}}, http.StatusOK)), "Changed the mode of 2 hosts.")
	page := mainOf(admin.send("/edit-hosts", url.Values{"select": {"name=web-1"}, "set": {"zone"}}, http.StatusBadRequest))
	if invalidFields(page) != "set" || !strings.Contains(page, `value="zone"`) {
		t.Errorf("an invalid label gives:\n%s", page)
	}
	admin.send("/edit-hosts", url.Values{"select": {"name=web-1"}, "set": {"zone=a"}, "remove": {"env"}}, http.StatusOK)
	if got := listedHosts(admin.get("/hosts?status=observe&select=zone%3Da,!env")); got != "web-1" {
		t.Errorf("after the edits, the list has %q", got)
	}
	wantAll(t, admin.get("/hosts/web-1"), "Mode changed by admin", "Labels changed by admin", "Joined the fleet")
}

func TestOfflineHostSaysSoFirst(t *testing.T) {
	batch := api.Cause{Code: string(reason.BatchUnsettled), Text: "the batch has yet to settle"}
	offline := api.Cause{Code: string(reason.HostOffline), Text: "the host is offline (last seen yesterday)"}
	for _, c := range []api.Cause{batch, offline} {
		notices, _ := hostNotices(api.Explanation{Host: api.Host{Silent: true, Seen: time.Now().Add(-time.Hour)}, Code: c.Code, Causes: []api.Cause{c}})
		if strings.Count(fmt.Sprint(notices), "offline") != 1 || !strings.HasPrefix(notices[0].Text, "The host is offline") {
			t.Errorf("with the cause %s: %+v", c.Code, notices)
		}
	}
}

func TestOnlyQuarantinedHostsOfferRelease(t *testing.T) {
	p := newPages(t, nil)
	for name, e := range map[string]api.Explanation{
		"healthy":     {},
		"quarantined": {Host: api.Host{QuarantinedSince: time.Now()}},
		"not undone":  {Causes: []api.Cause{{Code: string(reason.RevertFailed)}}},
	} {
		var out strings.Builder
		if err := p.drawn["host"].ExecuteTemplate(&out, "page", page{Name: "ops", role: httpapi.Operator, Data: hostView{Explanation: e}}); err != nil {
			t.Fatal(err)
		}
		if got := strings.Contains(out.String(), "Release from quarantine"); got != (name != "healthy") {
			t.Errorf("the page of a %s host offers a release: %v", name, got)
		}
	}
}

func TestDebtOrderAndCounts(t *testing.T) {
	now, day := time.Now(), 24*time.Hour
	debts := []api.RebootDebt{
		{Name: "none", Since: now.Add(-9 * day)},
		{Name: "soon", Since: now.Add(-day), Due: now.Add(day), Late: true},
		{Name: "past", Since: now.Add(-2 * day), Due: now.Add(-day)},
		{Name: "far", Since: now, Due: now.Add(20 * day)},
	}
	for query, want := range map[string]string{
		"":                "past Overdue, soon Forecast late, far On time, none No deadline",
		"sort=since&q=ON": "none No deadline, soon Forecast late",
		"q=x&page=3":      "",
	} {
		v := debtsOf(httptest.NewRequest(http.MethodGet, "/debt?"+query, nil), debts, now)
		var got []string
		for _, row := range v.Rows {
			got = append(got, row.Name+" "+row.Status.Text)
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("?%s lists %q, want %q", query, got, want)
		}
		if got := [4]string{v.Tiles[0].Value, v.Tiles[1].Value, v.Tiles[2].Value, v.Tiles[3].Value}; got != [4]string{"4", "1", "1", "9 days"} {
			t.Errorf("?%s has the figures %q", query, got)
		}
	}
}

func TestLargeFleetOpensBeforeItsDataIsReady(t *testing.T) {
	p := newPages(t, nil)
	enrollHost(t, p, "web-1", "prod", "6.1.0")
	user := newVisitor(t, p, grant{role: httpapi.Operator})
	large := view.NewBuilder()
	large.Add(make([]view.Host, largeFleet+1))
	snapshot := large.Snapshot(nil, nil, nil)
	for path, want := range map[string]string{"/": "Needs you", "/fixes": "open fixes", "/fixes/curl": "Not found", "/hosts?q=web": "web-1", "/debt": "No reboot debt", "/hosts/web-1": "Joined the fleet"} {
		p.lastHosts.Store(snapshot)
		opened := user.get(path)
		if wantAll(t, opened, "Loading…", `data-live="/live`+path+`"`, "Emergency stop"); strings.Contains(opened, want) {
			t.Errorf("%s waited for its data", path)
		}
		wantAll(t, firstUpdate(user, path), want)
	}
}

// cancelOnFlush ends a live stream after its first event.
type cancelOnFlush struct {
	*httptest.ResponseRecorder
	cancel context.CancelFunc
}

func (w cancelOnFlush) Flush() { w.cancel() }

func firstUpdate(user visitor, path string) string {
	ctx, cancel := context.WithCancel(user.t.Context())
	defer cancel()
	r := httptest.NewRequestWithContext(ctx, http.MethodGet, "/live"+path, nil)
	r.AddCookie(&http.Cookie{Name: cookieName, Value: user.cookie})
	w := cancelOnFlush{httptest.NewRecorder(), cancel}
	user.pages.memo.Forget()
	user.pages.Handler().ServeHTTP(w, r)
	return w.Body.String()
}

// A browser ends a line of an event stream at a carriage return too.
func TestInputCannotEndALiveEvent(t *testing.T) {
	user := newVisitor(t, newPages(t, nil), grant{role: httpapi.Viewer})
	event := firstUpdate(user, "/hosts?q=a%0d%0db%0d%0ac")
	if strings.Contains(event, "\r") || strings.Count(event, "\n\n") != 1 || !strings.Contains(event, "a\ndata: \ndata: b\ndata: c") {
		t.Errorf("the event is %q", event)
	}
}
