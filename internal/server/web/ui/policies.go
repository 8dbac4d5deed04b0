package ui

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/view"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

func init() { register((*Pages).policyArea) }

func (p *Pages) policyArea() area {
	styles := []string{rolloutStyles}
	return area{
		views: []viewRoute{
			{path: "/policies", reach: httpapi.Scoped, template: "policies", title: "Policies", assets: styles, live: true, shared: keyRollouts, data: p.policiesPage},
			{path: "/policies/{name}", reach: httpapi.Scoped, template: "policy", assets: []string{rolloutStyles, "editor.css"}, live: true, data: p.policyWithForecast},
			{path: "/policies/{name}/delete", reach: httpapi.Scoped, template: "policy-delete", assets: styles, needs: httpapi.Operator, data: p.policyPage},
		},
		routes: []route{{"POST /policies/{name}/{verb}", httpapi.Operator, httpapi.Scoped, p.changes(p.commandPolicy)}},
	}
}

// keyRollouts is the memo key of the list of rollouts, which is its page's path.
const keyRollouts = "/rollouts"

// policyView is a stored policy with the recent rollouts of its name, newest first.
type policyView struct {
	api.StoredPolicy
	Runs []api.Rollout
	// Forecast is that of the next run. It is nil until it has been calculated.
	Forecast *forecastView
}

func (v policyView) pageTitle() string { return v.Name }

// Badge returns the policy's state.
func (v policyView) Badge() badge {
	switch v.State {
	case api.PolicyIdle:
		if v.Schedule != "" {
			return badge{toneGood, "Scheduled"}
		}
	case api.PolicyDue:
		return badge{toneBusy, "Due"}
	case api.PolicyBlocked, api.PolicySuspended:
		if v.Queued {
			return badge{toneBusy, "Queued"}
		}
		if v.State == api.PolicyBlocked {
			return badge{toneWarn, "Cannot start"}
		}
		return badge{toneWarn, capitalize(v.State)}
	case api.PolicyStuck:
		return badge{toneBad, "Stuck"}
	}
	return stateBadge(view.PolicyState(v.StoredPolicy))
}

// Last returns the latest run. It has only an ID if it is not among the recent rollouts.
func (v policyView) Last() api.Rollout {
	if i := slices.IndexFunc(v.Runs, func(r api.Rollout) bool { return r.ID == v.Rollout }); i >= 0 {
		return v.Runs[i]
	}
	return api.Rollout{ID: v.Rollout}
}

// recentRollouts shares the cached data of the list of rollouts.
func (p *Pages) recentRollouts(r *http.Request) ([]api.Rollout, error) {
	data, err := p.memo.Get(memoKey(r.Context(), keyRollouts), nil, func() (any, error) { return p.listRollouts(r, 0) })
	list, _ := data.(rolloutsView)
	return slices.Concat(list.Active, list.Finished), err
}

// policyRuns returns the recent rollouts of stored policies, by name.
func (p *Pages) policyRuns(r *http.Request) (map[string][]api.Rollout, error) {
	all, err := p.recentRollouts(r)
	runs := map[string][]api.Rollout{}
	for _, one := range all {
		if strings.HasSuffix(one.By, " (policy "+one.Name+")") { // an operator may give another rollout the same name
			runs[one.Name] = append(runs[one.Name], one)
		}
	}
	return runs, err
}

func (p *Pages) policiesPage(r *http.Request, _ audit.Actor) (any, error) {
	stored, err := p.api.StoredPolicies(r)
	if err != nil {
		return nil, err
	}
	runs, err := p.policyRuns(r)
	all := make([]policyView, len(stored))
	for i, one := range stored {
		all[i] = policyView{StoredPolicy: one, Runs: runs[one.Name]}
	}
	return all, err
}

func (p *Pages) policyPage(r *http.Request, _ audit.Actor) (any, error) {
	stored, err := p.api.StoredPolicy(r, r.PathValue("name"))
	if err != nil {
		return nil, err
	}
	runs, err := p.policyRuns(r)
	return policyView{StoredPolicy: stored, Runs: runs[stored.Name]}, err
}

// policyWithForecast adds the forecast of the next run. A slow one is calculated in the background, and arrives with a live update.
func (p *Pages) policyWithForecast(r *http.Request, who audit.Actor) (any, error) {
	data, err := p.policyPage(r, who)
	if err != nil {
		return nil, err
	}
	v, done := data.(policyView), make(chan struct{})
	key := memoKey(r.Context(), strings.Join([]string{"forecast", v.Name, v.Revision, v.State, v.Rollout}, " "))
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), time.Minute)
	detached, name := r.Clone(ctx), v.Name
	go func() {
		defer close(done)
		defer cancel()
		_, _ = p.forecasts.Get(key, nil, func() (*forecastView, error) { // the page shows an error as the forecast
			plan, err := p.api.ForecastPolicy(detached, name)
			if err != nil {
				_, problem := p.words(detached, err)
				return &forecastView{Problem: problem}, nil
			}
			return &forecastView{Plan: plan}, nil
		})
	}()
	wait.For(r.Context(), done, forecastWait)
	v.Forecast = p.forecasts.Last(key)
	return v, nil
}

// commandPolicy runs, skips, suspends, resumes or deletes a stored policy.
func (p *Pages) commandPolicy(w http.ResponseWriter, r *http.Request, s session) {
	name, kind := r.PathValue("name"), state.Kind(r.PathValue("verb"))
	if !slices.Contains([]state.Kind{state.PolicyRun, state.PolicySkip, state.PolicySuspend, state.PolicyResume, state.PolicyDelete}, kind) {
		p.notFound(w, r)
		return
	}
	if _, err := p.api.ControlPolicy(r, s.who, kind, api.IDRequest{ID: name, Reason: strings.TrimSpace(r.PostFormValue("reason"))}); err != nil {
		p.fail(w, r, s, err)
		return
	}
	next := "/policies"
	if kind != state.PolicyDelete {
		next += "/" + url.PathEscape(name)
	}
	http.Redirect(w, r, next, http.StatusSeeOther)
}
