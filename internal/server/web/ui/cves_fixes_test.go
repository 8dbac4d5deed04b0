package ui

import (
	"bytes"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/view"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

func TestShieldedHostIsNotExposed(t *testing.T) {
	g := newRolloutRig(t, "web-1", "web-2")
	g.reports[0].Shield = &wire.Shield{Blocked: []string{"rds"}}
	g.settle()
	groups, err := g.pages.server.Running(t.Context(), fleet.Selector{})
	g.check(err)
	data := &cve.Data{Records: []cve.Record{{ID: "CVE-2026-1001", Files: []string{"a.c"}, Spans: []cve.Span{"4.1:6.1.193:"}}}}
	for i := range groups {
		groups[i].Kernel.BuildID = "aa"
	}
	data.AddKernel(&cve.Kernel{ID: kernel.ID(groups[0].Kernel), Files: map[string][]string{"a.c": {"rds"}}})
	if rows := data.Judge(view.CVEGroups(groups)); len(rows) != 1 || rows[0].ExposedHosts != 1 {
		t.Errorf("got %+v, want 1 exposed host", rows)
	}
}

func TestCVEHasAButtonOnlyIfARolloutCouldFixIt(t *testing.T) {
	old := kernel.ID{Release: "6.1.0-55-amd64", Version: "#1 Debian 6.1.192-1", BuildID: "aa"}
	data := &cve.Data{Date: time.Now(), Records: []cve.Record{
		{ID: "CVE-2026-1001", Title: "<blink>", Files: []string{"a.c"}, Spans: []cve.Span{"4.1:6.1.193:"}, Exploited: "2026-11-01"},
		{ID: "CVE-2026-1002", Files: []string{"a.c"}, Spans: []cve.Span{"4.1:6.1.199:"}},
	}}
	for _, id := range []kernel.ID{old, {Release: "6.1.0-57-amd64", Version: "#1 Debian 6.1.193-1", BuildID: "bb"}} {
		data.AddKernel(&cve.Kernel{ID: id, Files: map[string][]string{"a.c": {cve.Vmlinux}}})
	}
	g := newRolloutRig(t, "web-1")
	var file bytes.Buffer
	g.check(data.Write(&file))
	g.check(g.pages.server.LearnCVEs(t.Context(), audit.ServerActor(), data, file.Bytes()))
	operator, host := g.signIn(httpapi.Operator, ""), &g.reports[0]
	host.Kernel, host.Facts, host.Abilities = old, wire.Facts{OS: "debian", Release: "12"}, []wire.Action{wire.ActionReboot}
	check := func(links int, shows string) (page string) {
		t.Helper()
		g.settle()
		for _, path := range []string{"/hosts/web-1", "/cves"} {
			if page = operator.get(path, shows, "Critical"); strings.Count(page, `href="/new?cve=`)+strings.Count(page, `href="/new?kernel=`) != links {
				t.Errorf("%s does not have %d buttons: %s", path, links, patchLinks(page))
			}
		}
		return page
	}
	check(0, "None available")

	list := &packages.List{Format: packages.Deb, Kernel: "6.1.0-57-amd64"}
	host.Updates = wire.Updates{Digest: list.Digest(), List: list}
	page := check(1, "Kernel 6.1.0-57-amd64")
	if links := patchLinks(g.signIn(httpapi.Viewer, "").get("/cves")); links != "" {
		t.Errorf("a viewer is offered %s", links)
	}
	form := operator.get("/new?"+strings.ReplaceAll(patchLinks(page), "&#43;", "+"), "name: CVE-2026-1001", "kernel: latest", `value="host.os=debian,host.release=12"`)
	operator.post("/new", editorValues(form), http.StatusSeeOther, "/rollouts/r1")
	check(0, `href="/rollouts/r1"`)
}
