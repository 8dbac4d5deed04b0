package ui

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/view"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

// selectHosts serves the bulk actions. It turns the checked hosts, or else the list's selector,
// into the selector of the page that does the action. It changes nothing itself.
func (p *Pages) selectHosts(w http.ResponseWriter, r *http.Request, s session) {
	next := "/new"
	if posted(r, "next") == "edit" {
		next = "/edit-hosts"
	}
	selector := posted(r, "select")
	if ids := r.PostForm["host"]; len(ids) > 0 || !r.PostForm.Has("select") {
		list, err := p.hostList(r.Context())
		if err == nil {
			selector, err = selectorOf(list, ids, s.hosts)
		}
		if err != nil {
			p.fail(w, r, s, err)
			return
		}
	}
	http.Redirect(w, r, address{path: next}.With("select", selector), http.StatusSeeOther)
}

// selectorOf returns a selector of exactly these hosts: by name if that is unambiguous, otherwise by ID.
// It includes the user's scope if all hosts are within it, because actions require that.
func selectorOf(list *view.Snapshot, ids []string, scope string) (string, error) {
	if len(ids) == 0 || len(ids) > hostsPerPage {
		return "", httpapi.BadRequest(fmt.Errorf("select 1 to %d hosts", hostsPerPage))
	}
	find := func(selector string, limit int) view.Result {
		sel, err := fleet.ParseSelector(selector)
		if err != nil {
			return view.Result{}
		}
		return list.Query(view.Query{Select: sel, Limit: limit})
	}
	selector := "host in (" + strings.Join(ids, ",") + ")"
	rows := find(selector, len(ids)).Rows
	if len(rows) != len(ids) || slices.ContainsFunc(rows, func(r *view.Row) bool { return !slices.Contains(ids, string(r.ID)) }) {
		return "", httpapi.BadRequest(errors.New("a selected host is no longer enrolled: reload the list"))
	}
	names := make([]string, len(rows))
	for i, row := range rows {
		names[i] = row.Labels["name"]
	}
	if byName := "name in (" + strings.Join(names, ",") + ")"; slices.Equal(find(byName, len(rows)+1).Rows, rows) {
		selector = byName
	}
	if scoped := scope + "," + selector; scope != "" && find(scoped, 0).Counts[view.All] == len(rows) {
		selector = scoped
	}
	return selector, nil
}

func (p *Pages) editHostsView() viewRoute {
	return viewRoute{path: "/edit-hosts", section: "/hosts", reach: httpapi.Scoped, template: "hosts-edit", title: "Edit hosts", needs: httpapi.Admin, assets: []string{"fleet.css"},
		data: func(r *http.Request, _ audit.Actor) (any, error) {
			v := editHostsView{Select: r.URL.Query().Get("select")}
			err := p.matchHosts(r, &v)
			return v, err
		}}
}

type editHostsView struct {
	form
	Select, Mode, Set, Remove string
	Total                     int
	First                     []*view.Row
	Done                      string
}

// More returns the number of selected hosts that the page does not name.
func (v editHostsView) More() int { return v.Total - len(v.First) }

// matchHosts fills in the hosts that the view's selector matches.
func (p *Pages) matchHosts(r *http.Request, v *editHostsView) error {
	sel, err := fleet.ParseSelector(v.Select)
	if v.reject("select", err); err != nil {
		return nil
	}
	list, err := p.hostList(r.Context())
	if err != nil {
		return err
	}
	found := list.Query(view.Query{Select: sel, Limit: hostsPerPage})
	v.First, v.Total = found.Rows, found.Counts[view.All]
	p.hintSelector(r.Context(), &v.form, v.Select)
	return nil
}

// editHosts sets the mode or the labels of the selected hosts.
func (p *Pages) editHosts(w http.ResponseWriter, r *http.Request, s session) {
	v := editHostsView{Select: posted(r, "select"), Mode: posted(r, "mode"), Set: posted(r, "set"), Remove: posted(r, "remove")}
	err := p.matchHosts(r, &v)
	if !r.PostForm.Has("select") { // an empty selector means all hosts, so a missing one must not
		err = httpapi.BadRequest(errors.New("the form has no selector"))
	}
	if err == nil && !v.invalid() {
		err = p.applyEdit(r, s.who, &v)
	}
	if err != nil {
		p.fail(w, r, s, err)
		return
	}
	p.render(w, r, s, p.editHostsView(), "", v)
}

func (p *Pages) applyEdit(r *http.Request, who audit.Actor, v *editHostsView) (err error) {
	var changed api.ChangedHosts
	name, what := "mode", "Changed the mode of "
	if r.PostForm.Has("mode") {
		changed, err = p.api.SetHostMode(r, who, api.SetModeRequest{Select: v.Select, Mode: api.Mode(v.Mode)})
	} else {
		name, what = "set", "Changed the labels of "
		set, invalid := parseLabels(v.Set)
		v.reject("set", invalid)
		for _, key := range splitList(v.Remove) {
			v.reject("remove", fleet.Labels{key: ""}.Check())
		}
		if v.invalid() {
			return nil
		}
		changed, err = p.api.LabelHosts(r, who, api.LabelRequest{Select: v.Select, LabelChange: api.LabelChange{Set: set, Remove: splitList(v.Remove)}})
	}
	if inputError(err) {
		v.reject(name, err)
		return nil
	}
	v.Done = what + count(len(changed.Hosts), "host") + "."
	return err
}

// release ends a host's quarantine.
func (p *Pages) release(w http.ResponseWriter, r *http.Request, s session) {
	host := r.PostFormValue("host")
	p.action("/hosts/"+url.PathEscape(host), func(r *http.Request, who audit.Actor) error {
		return p.server.Release(r.Context(), who, host, posted(r, "reason"))
	})(w, r, s)
}
