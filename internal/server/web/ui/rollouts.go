package ui

import (
	"html/template"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/view"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

func init() { register((*Pages).rolloutArea) }

const rolloutStyles = "rollouts.css"

func (p *Pages) rolloutArea() area {
	one := viewRoute{template: "rollout", title: "Rollout", assets: withCharts(rolloutStyles, "countdown.js"), live: true, data: p.rolloutPage}
	return area{
		views: []viewRoute{
			{path: "/rollouts", reach: httpapi.Scoped, template: "rollouts", title: "Rollouts", assets: []string{rolloutStyles}, live: true, warm: true, data: p.rolloutsPage},
		},
		routes: []route{
			{"GET /rollouts/{id}", httpapi.Viewer, httpapi.Scoped, func(w http.ResponseWriter, r *http.Request, s session) { p.show(w, r, s, p.deferrable(one, r), "") }},
			{"GET /live/rollouts/{id}", httpapi.Viewer, httpapi.Scoped, func(w http.ResponseWriter, r *http.Request, s session) { p.follow(w, r, s, one) }},
			{"GET /rollouts/{id}/{verb}", httpapi.Operator, httpapi.Scoped, p.oneByOne(p.previewCommand)},
			{"POST /do/rollout", httpapi.Operator, httpapi.Scoped, p.changes(p.commandRollout)},
		},
		funcs: template.FuncMap{
			"commandsOf":      commandsOf,
			"stages":          view.CountsOf,
			"stageOf":         view.StageOf,
			"markedPhase":     view.MarkedPhase,
			"earlierResult":   view.EarlierResult,
			"figure":          view.Figure,
			"rolloutHosts":    rolloutHosts,
			"sentence":        sentence,
			"costLines":       func(c *api.RevertCost) []string { return view.CostLines(c, false) },
			"undoText":        view.UndoText,
			"changedBy":       view.ChangedBy,
			"target":          humanize.Target,
			"secondsUntil":    func(t time.Time) float64 { return max(0, t.Sub(p.server.Now()).Seconds()) },
			"minute":          minute,
			"errorBudgetTile": errorBudgetTile,
			"someOf":          func(names []string, total int) string { return humanize.List(names, 3, total) },
		},
	}
}

// deferrable lets a rollout's page open before its hosts are counted. Only a current rollout qualifies:
// an archived one is fast, and an unknown one must get its error page.
func (p *Pages) deferrable(v viewRoute, r *http.Request) viewRoute {
	if p.watcher.Current(r.PathValue("id")) {
		v.shared = r.URL.RequestURI()
	}
	return v
}

// sentence formats one of the engine's reasons. It keeps the case of a first word that looks like a
// host's name or a policy's key.
func sentence(text string) string {
	if first, _, _ := strings.Cut(text, " "); strings.Trim(first, "abcdefghijklmnopqrstuvwxyz:,") != "" {
		return readable(text)
	}
	return capitalize(readable(text))
}

// rolloutsView is the list of rollouts. Its first page has the current ones, and later pages the archive.
type rolloutsView struct {
	Active, Finished []api.Rollout
	Archive          bool
	Older            string
}

func (p *Pages) rolloutsPage(r *http.Request, _ audit.Actor) (any, error) {
	before, _ := strconv.ParseUint(r.URL.Query().Get("before"), 10, 64) // anything else is the first page
	return p.listRollouts(r, before)
}

func (p *Pages) listRollouts(r *http.Request, before uint64) (rolloutsView, error) {
	v := rolloutsView{Archive: before > 0}
	if !v.Archive {
		current, err := p.api.Rollouts(r, audit.Actor{})
		if err != nil {
			return v, err
		}
		for _, one := range current {
			if one.Ended && one.Late == "" {
				v.Finished = append(v.Finished, one)
			} else {
				v.Active = append(v.Active, one)
			}
		}
	}
	archived, next, err := p.server.Retired(r.Context(), before)
	if err != nil {
		return v, err
	}
	for _, st := range archived {
		if !slices.ContainsFunc(v.Finished, func(r api.Rollout) bool { return r.ID == st.ID }) { // it is archived before it leaves the state
			v.Finished = append(v.Finished, view.RolloutOf(st, p.server.Now()))
		}
	}
	slices.Reverse(v.Active)
	slices.SortStableFunc(v.Finished, func(a, b api.Rollout) int { return b.Started.Compare(a.Started) })
	if next > 0 {
		v.Older = "/rollouts?before=" + strconv.FormatUint(next, 10)
	}
	return v, nil
}
