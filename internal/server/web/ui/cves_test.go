package ui

import (
	"bytes"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

// TestCVEPage: the page says what to do before there are data, takes what is sent, and shows its date.
func TestCVEPage(t *testing.T) {
	p := newPages(t, nil)
	who := audit.Actor{Kind: audit.ActorOperator, Name: "ann"}
	key := url.Values{"key": {p.sessions.link(who, grant{role: httpapi.Viewer})}}
	r := httptest.NewRequest(http.MethodPost, "https://afloat/sign-in", strings.NewReader(key.Encode()))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	w := httptest.NewRecorder()
	p.Handler().ServeHTTP(w, r)
	look := func() string {
		r := httptest.NewRequest(http.MethodGet, "https://afloat/cves", nil)
		r.AddCookie(w.Result().Cookies()[0])
		out := httptest.NewRecorder()
		p.Handler().ServeHTTP(out, r)
		return out.Body.String()
	}
	if page := look(); !strings.Contains(page, "afloat cve update --send") {
		t.Errorf("without data it says:\n%s", page)
	}
	send := func(body []byte) error {
		if w := callAPI(p, http.MethodPost, api.PathCVEs, body); w.Code != http.StatusOK {
			return errors.New(w.Body.String())
		}
		return nil
	}
	if err := send([]byte("no data")); err == nil {
		t.Error("anything is taken for CVE data")
	}
	var file bytes.Buffer
	if err := (&cve.Data{Date: time.Date(2026, 8, 21, 0, 0, 0, 0, time.UTC)}).Write(&file); err != nil {
		t.Fatal(err)
	}
	if err := send(file.Bytes()); err != nil {
		t.Fatal(err)
	}
	if page := look(); !strings.Contains(page, "CVE data of 2026-08-21") {
		t.Errorf("with data it says:\n%s", page)
	}
}
