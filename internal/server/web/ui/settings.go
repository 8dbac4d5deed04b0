package ui

import (
	"errors"
	"fmt"
	"html/template"
	"net/http"
	"strconv"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

func init() { register((*Pages).settingsArea) }

func (p *Pages) settingsArea() area {
	const admin = httpapi.Admin
	return area{
		views: []viewRoute{
			{path: "/settings", reach: httpapi.Scoped, template: "settings-tokens", title: "Join tokens", live: true, data: p.tokensPage},
			{path: "/settings/keys", reach: httpapi.Scoped, template: "settings-keys", title: "API keys", needs: admin, data: p.keysPage},
			{path: "/settings/server", reach: httpapi.Scoped, template: "settings-server", title: "Server", data: func(r *http.Request, _ audit.Actor) (any, error) { return p.server.Status(r.Context()) }},
			newTokenView(), newKeyView(),
		},
		funcs: template.FuncMap{"lockGroupLabel": func() string { return enrol.LabelLockGroup }},
		routes: []route{
			{"POST /settings/tokens/new", admin, httpapi.FleetWide, p.changes(p.createToken)},
			{"POST /settings/keys/new", admin, httpapi.FleetWide, p.changes(p.createKey)},
			{"POST /settings/tokens/revoke", admin, httpapi.FleetWide, p.action("/settings", func(r *http.Request, who audit.Actor) error {
				return p.server.RevokeToken(r.Context(), who, posted(r, "id"))
			})},
			{"POST /settings/keys/tighten", admin, httpapi.FleetWide, p.action("/settings/keys", func(r *http.Request, who audit.Actor) error {
				_, err := p.api.TightenKey(r, who, api.IDRequest{ID: posted(r, "id")})
				return err
			})},
			{"POST /settings/keys/revoke", admin, httpapi.FleetWide, p.action("/settings/keys", func(r *http.Request, who audit.Actor) error {
				_, err := p.api.RevokeKey(r, who, api.RevokeKeyRequest{ID: posted(r, "id"), SuspendPolicies: posted(r, "suspend") != ""})
				return err
			})},
		},
	}
}

// listView is one page of a list.
type listView[T any] struct {
	Rows  []T
	Pager pager
}

func listOf[T any](r *http.Request, all []T) (v listView[T]) {
	v.Rows, v.Pager = paginate(r, all, rowsPerPage)
	return v
}

func (p *Pages) tokensPage(r *http.Request, who audit.Actor) (any, error) {
	tokens, err := p.api.Tokens(r, who)
	return listOf(r, tokens), err
}

// keysView is the page "API keys". Policies has the active policies of each key, by its ID.
type keysView struct {
	listView[api.Key]
	Policies map[string][]string
}

func (p *Pages) keysPage(r *http.Request, who audit.Actor) (any, error) {
	keys, err := p.api.Keys(r, who)
	if err != nil {
		return nil, err
	}
	policies, err := p.api.PoliciesByKey(r)
	return keysView{listOf(r, keys), policies}, err
}

// tokenForm is the page "Add hosts". Only the response to its POST has Created, so the secret is shown once and never cached.
type tokenForm struct {
	form
	Uses, TTL, Mode, Labels string
	Created                 *joinLine
}

func newTokenView() viewRoute {
	return viewRoute{path: "/settings/tokens/new", reach: httpapi.Shared, template: "new-token", title: "Add hosts", needs: httpapi.Admin, assets: []string{"fleet.css"},
		data: func(*http.Request, audit.Actor) (any, error) {
			return tokenForm{Uses: "1", TTL: "1h", Mode: string(api.ModeAct)}, nil
		}}
}

func (p *Pages) createToken(w http.ResponseWriter, r *http.Request, s session) {
	v := tokenForm{Uses: posted(r, "uses"), TTL: posted(r, "ttl"), Mode: posted(r, "mode"), Labels: posted(r, "labels")}
	req := api.CreateTokenRequest{Mode: api.Mode(v.Mode)}
	var err error
	if req.Uses, err = strconv.Atoi(v.Uses); err != nil || req.Uses < 1 || req.Uses > enrol.MaxUses {
		v.reject("uses", fmt.Errorf("enter a number from 1 to %s", number(enrol.MaxUses)))
	}
	req.TTLSeconds, err = parseLifetime(v.TTL, enrol.MaxTTL)
	v.reject("ttl", err)
	if req.Mode != api.ModeObserve && req.Mode != api.ModeAct {
		v.reject("mode", errors.New("choose observe or act"))
	}
	req.Labels, err = parseLabels(v.Labels)
	if v.reject("labels", err); !v.invalid() {
		created, err := p.api.CreateToken(r, s.who, req)
		switch {
		case err == nil:
			v.Created = p.joinLineOf(r, created, req)
		case inputError(err): // the other fields were checked above
			v.reject("labels", err)
		default:
			p.fail(w, r, s, err)
			return
		}
	}
	p.render(w, r, s, newTokenView(), "", v)
}

// keyForm is the page that creates an API key. As in tokenForm, only the response to its POST has Created.
type keyForm struct {
	form
	Name, Role, TTL, Select string
	Created                 *api.CreatedKey
}

func newKeyView() viewRoute {
	return viewRoute{path: "/settings/keys/new", reach: httpapi.Shared, template: "new-key", title: "Create API key", needs: httpapi.Admin, assets: []string{"fleet.css"},
		data: func(*http.Request, audit.Actor) (any, error) {
			return keyForm{Role: string(api.RoleViewer), TTL: "90d"}, nil
		}}
}

func (p *Pages) createKey(w http.ResponseWriter, r *http.Request, s session) {
	v := keyForm{Name: posted(r, "name"), Role: posted(r, "role"), TTL: posted(r, "ttl"), Select: posted(r, "select")}
	_, err := httpapi.ParseRole(v.Role)
	v.reject("role", err)
	_, err = fleet.ParseSelector(v.Select)
	v.reject("select", err)
	seconds, err := parseLifetime(v.TTL, enrol.MaxAccessTTL)
	if v.reject("ttl", err); !v.invalid() {
		created, err := p.api.CreateKey(r, s.who, api.CreateKeyRequest{Name: v.Name, Role: api.Role(v.Role), Select: v.Select, TTLSeconds: float64(seconds)})
		switch {
		case err == nil:
			v.Created = &created
		case inputError(err): // the other fields were checked above
			v.reject("name", err)
		default:
			p.fail(w, r, s, err)
			return
		}
	}
	p.render(w, r, s, newKeyView(), "", v)
}

// parseLifetime reads a duration, and returns it in seconds.
func parseLifetime(text string, limit time.Duration) (int64, error) {
	d, err := humanize.ParseDuration(text)
	if errors.Is(err, humanize.ErrAmbiguous) {
		return 0, err
	}
	if err != nil || d < time.Second || d > limit {
		return 0, fmt.Errorf("enter a duration such as 1h or 30d (limit: %s)", humanize.Duration(limit))
	}
	return int64(d.Seconds()), nil
}

// Agentless reports whether the token is for hosts that use FleetLock instead of an agent.
func (v tokenForm) Agentless() bool {
	labels, _ := parseLabels(v.Labels) // invalid labels create no token
	return labels[enrol.LabelLockGroup] != ""
}
