package ui

import (
	"crypto/sha256"
	"fmt"
	"html/template"
	"io"
	"io/fs"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

// area is a group of pages with its actions and template functions. Each area registers itself from its own file.
type area struct {
	views  []viewRoute
	routes []route
	funcs  template.FuncMap // available in all templates
}

// viewRoute is a page that is served by GET.
type viewRoute struct {
	path     string // a pattern of http.ServeMux, without the method
	template string // pages/NAME.html, which defines "page"
	title    string // data with a method pageTitle overrides it
	section  string // the navigation item to highlight; default: the first segment of the path
	assets   []string
	needs    httpapi.Role  // default: viewer
	reach    httpapi.Reach // without one, the page is refused to a user who is limited to some hosts
	live     bool
	warm     bool   // the page without a query is computed ahead, if that is slow
	slow     bool   // with a large fleet, the page opens before its own data is ready
	shared   string // the memo key of slow data that the page shares with others, if any
	// liveAfterPost keeps the updates on in the answer to a form that is posted to the same path.
	liveAfterPost bool
	// data may be cached by URL and shared between the users of one scope.
	data func(*http.Request, audit.Actor) (any, error)
}

// route is an action, a download or a page fragment.
type route struct {
	pattern string // with the method
	needs   httpapi.Role
	reach   httpapi.Reach
	serve   func(http.ResponseWriter, *http.Request, session)
}

var registered []func(*Pages) area

// register adds an area. Call it from init.
func register(declare func(*Pages) area) { registered = append(registered, declare) }

// routesOf returns the routes of an area, including those of its views.
func (p *Pages) routesOf(a area) []route {
	all := slices.Clone(a.routes)
	for _, v := range a.views {
		all = append(all, route{"GET " + v.path, v.needs, v.reach, func(w http.ResponseWriter, r *http.Request, s session) { p.show(w, r, s, v, "") }})
		if v.live {
			all = append(all, route{"GET /live" + v.path, v.needs, v.reach, func(w http.ResponseWriter, r *http.Request, s session) { p.follow(w, r, s, v) }})
		}
	}
	return all
}

func (p *Pages) mount(mux *http.ServeMux, a area) {
	for _, rt := range p.routesOf(a) {
		mux.HandleFunc(rt.pattern, p.signedIn(rt.needs, p.limited(rt)))
	}
}

// lazyTemplate parses a page when it is first opened, because each page needs its own copy of all partials.
type lazyTemplate func() (*template.Template, error)

// ExecuteTemplate is that of the parsed template, with control characters escaped.
func (parse lazyTemplate) ExecuteTemplate(w io.Writer, name string, data any) error {
	t, err := parse()
	if err != nil {
		return err
	}
	return t.ExecuteTemplate(masked{w}, name, data)
}

// parseTemplates parses pages/partials/, and prepares a template for each file in pages/.
func (p *Pages) parseTemplates() error {
	shared := template.New("").Funcs(words()).Funcs(template.FuncMap{
		// A sign-in must begin on the host that the provider redirects to, where its cookie is.
		"publicURL": func() string { return p.server.Public().URL },
		"asset":     assetURL,
		"isScript":  func(name string) bool { return path.Ext(name) == ".js" },
	})
	for _, a := range p.areas {
		shared.Funcs(a.funcs)
	}
	partials := sync.OnceValues(func() (*template.Template, error) { return shared.ParseFS(files, "pages/partials/*.html") })
	names, err := fs.Glob(files, "pages/*.html")
	if err != nil {
		return err
	}
	for _, name := range names {
		p.drawn[strings.TrimSuffix(path.Base(name), ".html")] = sync.OnceValues(func() (*template.Template, error) {
			t, err := partials()
			if err == nil {
				t, err = t.Clone()
			}
			if err != nil {
				return nil, err
			}
			return t.ParseFS(files, name)
		})
	}
	return nil
}

var assetURLs sync.Map // by file name

// assetURL returns the address of a file in static/. It includes a digest, so that no browser uses its cached copy after an upgrade.
func assetURL(name string) (string, error) {
	if known, ok := assetURLs.Load(name); ok {
		return known.(string), nil
	}
	content, err := files.ReadFile("static/" + name)
	if err != nil {
		return "", err
	}
	digest := sha256.Sum256(content)
	address := fmt.Sprintf("/static/%s?v=%x", name, digest[:4])
	assetURLs.Store(name, address)
	return address, nil
}

type navItem struct{ Path, Name, Icon string }

// Nav returns the navigation, in groups.
func (p page) Nav() [][]navItem {
	records := []navItem{{"/reports", "Reports", "chart"}, {"/audit", "Audit", "list"}}
	if p.hasBundles || p.At == "/bundles" {
		records = append(records, navItem{"/bundles", "Bundles", "bundle"})
	}
	return [][]navItem{
		{{"/", "Overview", "overview"}, {"/fixes", "Fixes", "shield"}, {"/hosts", "Hosts", "host"}, {"/policies", "Policies", "calendar"}, {"/rollouts", "Rollouts", "rollout"}},
		append(records, navItem{"/settings", "Settings", "settings"}),
	}
}
