package ui

import (
	"html"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

// reportViewer signs in as a viewer, and returns a function that gets a page.
func reportViewer(p *Pages) func(path string) *httptest.ResponseRecorder {
	key := url.Values{"key": {p.sessions.link(audit.Actor{Kind: audit.ActorOperator, Name: "auditor"}, grant{role: httpapi.Viewer})}}
	r := httptest.NewRequest(http.MethodPost, "https://afloat/sign-in", strings.NewReader(key.Encode()))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	signedIn := httptest.NewRecorder()
	p.Handler().ServeHTTP(signedIn, r)
	return func(path string) *httptest.ResponseRecorder {
		r, w := httptest.NewRequest(http.MethodGet, "https://afloat"+path, nil), httptest.NewRecorder()
		r.AddCookie(signedIn.Result().Cookies()[0])
		p.Handler().ServeHTTP(w, r)
		return w
	}
}

func TestExportLastMonthInThreeClicks(t *testing.T) {
	p := newPages(t, nil)
	get := reportViewer(p)
	click := func(page *httptest.ResponseRecorder, label string) *httptest.ResponseRecorder {
		t.Helper()
		link := regexp.MustCompile(`<a [^>]*href="([^"]*)"[^>]*>\s*(?:<svg[^>]*><use[^>]*>(?:</use>)?</svg>)?\s*` + label + `\s*</a>`).FindStringSubmatch(page.Body.String())
		if link == nil {
			t.Fatalf("no link %q in:\n%s", label, page.Body)
		}
		return get(html.UnescapeString(link[1]))
	}
	now := p.server.Now().UTC()
	last := now.AddDate(0, 0, -now.Day())
	name := "attachment; filename=afloat-report-" + last.Format("2006-01") + "-01-to-" + last.Format(time.DateOnly)
	month := click(click(get("/"), "Reports"), "Last month")
	for _, c := range [][3]string{{"Export HTML", ".html", "<!doctype html>"}, {"CSV", ".csv", "section,name,"}, {"JSON", ".json", "{"}, {"Text", ".txt", "All hosts, "}} {
		file := click(month, c[0])
		if got := file.Header().Get("Content-Disposition"); got != name+c[1] || !strings.HasPrefix(file.Body.String(), c[2]) {
			t.Errorf("%s: got %d, %q: %.200s", c[0], file.Code, got, file.Body)
		}
	}
	if page := month.Body.String(); !strings.Contains(page, "The figures are unknown") {
		t.Errorf("a month without data is not shown as unknown:\n%s", page)
	}
	anonymous := httptest.NewRecorder()
	p.Handler().ServeHTTP(anonymous, httptest.NewRequest(http.MethodGet, "https://afloat/reports/download/csv", nil))
	if unknown := get("/reports/download/pdf"); anonymous.Code != http.StatusUnauthorized || unknown.Code != http.StatusNotFound {
		t.Errorf("got %d without a session and %d for an unknown format", anonymous.Code, unknown.Code)
	}
}

func TestInvalidReportFilterKeepsInput(t *testing.T) {
	get := reportViewer(newPages(t, nil))
	for name, value := range map[string]string{"since": "soon", "until": "2026-02-30", "select": `name="<b>`, "by": "host.kernel", "deadline": "urgent=1d"} {
		for _, path := range []string{"/reports", "/reports/download/csv"} {
			w := get(path + "?" + url.Values{name: {value}}.Encode())
			page := w.Body.String()
			if w.Code != http.StatusBadRequest || !strings.Contains(page, `value="`+html.EscapeString(value)+`"`) ||
				!strings.Contains(page, `id="`+name+`-note" class="error"`) || strings.Count(page, "aria-invalid") != 1 {
				t.Errorf("%s with %s=%s: got %d:\n%s", path, name, value, w.Code, page)
			}
		}
	}
}
