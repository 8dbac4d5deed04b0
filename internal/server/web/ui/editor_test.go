package ui

import (
	"net/http"
	"net/url"
	"testing"

	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

func TestEditorStartsARollout(t *testing.T) {
	g := newRolloutRig(t, "web-1", "web-2")
	operator, viewer := g.signIn(httpapi.Operator, ""), g.signIn(httpapi.Viewer, "")
	page := operator.get("/new?restart=app.service&select=env%3Dprod", "New rollout", "restart: app.service", "select: env=prod", "Start rollout")
	viewer.post("/new/preview", editorValues(page), http.StatusOK, "<dt>Hosts</dt><dd>2</dd>", "canary")
	viewer.post("/new/edit", editorValues(page, "rate", "1 per 1m"), http.StatusOK, "rate: 1 per 1m", "needs the operator role", "canary")
	viewer.post("/new", editorValues(page), http.StatusForbidden)

	operator.post("/new", editorValues(page, "unavailable", "<blink>", "reason", "kept"), http.StatusBadRequest,
		`id="f-unavailable-note" class="error`, `value="<blink>"`, "reason: kept")
	operator.post("/new", editorValues(page, "select", "env=none"), http.StatusBadRequest, `id="f-select-note" class="error`, `value="env=none"`)
	g.signIn(httpapi.Operator, "service=db").post("/new", editorValues(page), http.StatusBadRequest, `id="f-select-note" class="error`, "limited to hosts with service=db")
	broken := editorValues(page, "rate", "1 per 1m")
	broken.Set("policy", "name: [</textarea><blink>")
	operator.post("/new", broken, http.StatusBadRequest, `id="policy-error"`, "name: [</textarea><blink>", `value="1 per 1m"`)
	operator.get("/rollouts", "No active rollouts")

	operator.post("/new", editorValues(page, "name", "mine"), http.StatusSeeOther, "/rollouts/r1")
	viewer.get("/rollouts", "mine", "restart app.service", "by operator")
}

func TestStoredPolicies(t *testing.T) {
	g := newRolloutRig(t, "web-1")
	operator, viewer, limited := g.signIn(httpapi.Operator, ""), g.signIn(httpapi.Viewer, ""), g.signIn(httpapi.Operator, "service=db")
	const weekly, path = "/new?packages=security&schedule=weekly", "/policies/security-updates"
	viewer.get("/policies", "No stored policies")
	page := operator.get(weekly, "New policy", "Apply policy", "Tue 09:00 UTC")
	operator.post("/new/preview", editorValues(page), http.StatusOK, "Next run")
	limited.post("/new", editorValues(page), http.StatusBadRequest, "limited to hosts")
	operator.post("/new", editorValues(page), http.StatusSeeOther, path)
	viewer.get("/policies", "Scheduled", "09:00 UTC", "Never")

	operator.post("/new", editorValues(page, "select", "env=test"), http.StatusBadRequest, `id="f-name-note" class="error`, "already stored")
	operator.get(weekly, "name: security-updates-2")
	page = operator.get(path+"/edit", "Edit security-updates")
	operator.post("/new", editorValues(page, "name", "other"), http.StatusBadRequest, "cannot be renamed")
	operator.post("/new", editorValues(page, "kind", "restart"), http.StatusSeeOther, path)
	operator.post("/new", editorValues(operator.get(path+"/edit"), "value", "app.service"), http.StatusSeeOther, path)

	for _, verb := range []string{"run", "suspend", "resume", "delete"} {
		viewer.post(path+"/"+verb, nil, http.StatusForbidden)
		limited.post(path+"/"+verb, nil, http.StatusConflict, "limited to hosts")
	}
	operator.post(path+"/apply", nil, http.StatusNotFound)
	operator.post(path+"/suspend", url.Values{"reason": {"<blink>"}}, http.StatusSeeOther)
	operator.get(path, "Suspended", "by operator: <blink>", "Resume")
	operator.post(path+"/run", nil, http.StatusConflict, "is suspended")
	operator.post(path+"/resume", nil, http.StatusSeeOther)
	operator.post(path+"/run", nil, http.StatusSeeOther)
	g.settle()
	viewer.get(path, `href="/rollouts/r1"`, "restart: app.service")

	operator.get(path+"/delete", "Delete security-updates?")
	operator.post(path+"/delete", nil, http.StatusSeeOther)
	viewer.request(http.MethodGet, path, nil, http.StatusNotFound)
}

func TestEditorDoesNotOverwriteAnotherEdit(t *testing.T) {
	g := newRolloutRig(t, "web-1")
	first, second := g.signIn(httpapi.Admin, ""), g.signIn(httpapi.Operator, "")
	const path = "/policies/security-updates"
	first.post("/new", editorValues(first.get("/new?packages=security&schedule=weekly")), http.StatusSeeOther)
	stale := second.get(path + "/edit")
	first.post("/new", editorValues(first.get(path+"/edit"), "rate", "7 per 1m"), http.StatusSeeOther)

	stale = second.post("/new/edit", editorValues(stale, "reason", "mine"), http.StatusOK)
	conflict := second.post("/new", editorValues(stale), http.StatusBadRequest, "admin changed this policy", "rate: 7 per 1m", "reason: mine")
	first.get(path, "rate: 7 per 1m")
	second.post("/new", editorValues(conflict), http.StatusSeeOther) // deliberately, this time

	stale = second.get(path+"/edit", "reason: mine")
	first.post(path+"/delete", nil, http.StatusSeeOther)
	conflict = second.post("/new", editorValues(stale, "reason", "again"), http.StatusBadRequest, "was deleted", "reason: again")
	first.request(http.MethodGet, path, nil, http.StatusNotFound)
	second.post("/new", editorValues(conflict), http.StatusSeeOther, path)
}
