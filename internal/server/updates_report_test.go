package server_test

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

// TestUpdateCounts checks that a host counts once, however many of its packages share an advisory.
func TestUpdateCounts(t *testing.T) {
	s, socket := serve(t)
	for i := range 8 {
		list := &packages.List{Format: packages.RPM}
		for _, name := range []string{"openssl", "openssl-libs"} {
			list.Updates = append(list.Updates, packages.Update{Package: packages.Package{Name: name, Arch: "x86_64", Version: "11"},
				Installed: fmt.Sprint(10 - i%2), Advisories: []packages.Advisory{{ID: "RLSA-1"}}})
		}
		r := wire.Report{Name: fmt.Sprint("h", 7-i), Updates: wire.Updates{Digest: list.Digest(), List: list}}
		switch i {
		case 0:
			r.Updates = wire.Updates{Digest: "missing"}
		case 1, 2:
			r.Pending.Restart = []string{"dbus.service"}
		case 3:
			r.Updates.Error = "cannot refresh"
		}
		check(t, s.Simulate(t.Context(), i, nil, r))
	}
	client := api.NewSocketClient(socket)
	report, err := client.Updates(t.Context(), api.UpdateQuery{By: api.ByAdvisory})
	check(t, err)
	if a := report.Advisories; len(a) != 1 || fmt.Sprint(a[0].Hosts, a[0].Packages) != "{7 [h0 h1 h2 h3 h4]} [openssl openssl-libs]" {
		t.Errorf("advisories: %+v", a)
	}
	if w := report.Warnings; len(w) != 1 || w[0].Code != "stale-update-list" {
		t.Errorf("warnings: %+v", w)
	}
	report, err = client.Updates(t.Context(), api.UpdateQuery{})
	check(t, err)
	if p := report.Packages; len(p) != 2 || fmt.Sprint(p[1].Hosts.Count, p[1].Installed) != "7 [9 10]" {
		t.Errorf("packages: %+v", p)
	}

	time.Sleep(time.Until(report.Summary.OldestSecurity.Add(time.Second)))
	mux, page := http.NewServeMux(), httptest.NewRecorder()
	httpapi.New(s, nil, nil, slog.New(slog.DiscardHandler)).RegisterMonitoring(mux)
	mux.ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	for _, want := range []string{"security_updates_pending 2", `security_update_oldest_age_seconds [1-9]\d?`, "hosts_needing_security_updates 7",
		"hosts_needing_reboot 2", "hosts_needing_restart 0", "hosts_updates_unknown 2"} {
		if !regexp.MustCompile("(?m)^afloat_" + want + "$").Match(page.Body.Bytes()) {
			t.Errorf("no metric %s in:\n%s", want, page.Body)
		}
	}
}
