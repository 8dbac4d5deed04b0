package ui

import (
	"bytes"
	"cmp"
	"context"
	"embed"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/server"
	"github.com/afloat-project/afloat/internal/server/query"
	"github.com/afloat-project/afloat/internal/server/view"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

//go:embed pages static
var files embed.FS

// Pages are for people with a browser. They show what the command line shows, and let people
// do what their role allows.
type Pages struct {
	// Simulated puts a banner on every page that says that the fleet is simulated. Set it before serving.
	Simulated bool

	api       *httpapi.API
	server    *server.Server
	log       *slog.Logger
	sessions  *sessions
	memo      view.Cache[any]           // of what pages show
	forecasts view.Cache[*forecastView] // of stored policies
	lastHosts atomic.Pointer[view.Snapshot]
	watcher   *Watcher
	openID    *OpenID // nil for none
	attempts  *attempts
	areas     []area
	drawn     map[string]lazyTemplate

	// hasBundles is kept current in the background, because the menu must not wait for the event loop.
	hasBundles atomic.Bool
	// inSetup is kept current in the same way. It is set while the overview has the setup guide.
	inSetup atomic.Bool
}

// New returns the pages of a running server, and makes them the UI of its API.
func New(s *server.Server, o *httpapi.API, id *OpenID, log *slog.Logger) (*Pages, error) {
	p := &Pages{api: o, server: s, log: log, sessions: newSessions(), watcher: newWatcher(), openID: id, attempts: newAttempts(), drawn: map[string]lazyTemplate{}}
	for _, declare := range registered {
		p.areas = append(p.areas, declare(p))
	}
	if err := p.parseTemplates(); err != nil {
		return nil, err
	}
	o.UI = p
	return p, nil
}

// Run keeps the rollouts' charts and the cached pages current until ctx ends.
func (p *Pages) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { p.watcher.Run(ctx, p.server) })
	p.warm(ctx)
}

// Invalidate implements httpapi.UI.
func (p *Pages) Invalidate() { p.memo.Forget() }

// page is what a template gets.
type page struct {
	Title, At, Told string
	Live            string // where it is sent anew, "" for never
	Name, Role      string // of who looks at it
	Hosts           string // the selector to which the sign-in is limited, "" for none
	role            httpapi.Role
	Data            any
	Simulated       bool
	hasBundles      bool
	inSetup         bool
	guideHidden     bool
	Local           bool     // the user signed in with a link from the server's socket
	Posted          bool     // it answers a form
	Assets          []string // files in static/ that this page needs besides the shared ones
}

// May says whether who looks at it has a role.
func (p page) May(role string) bool {
	needs, err := httpapi.ParseRole(role)
	return err == nil && p.Name != "" && p.role >= needs
}

// Handler serves all pages. Whoever has not signed in sees how to.
func (p *Pages) Handler() http.Handler {
	mux := http.NewServeMux()
	for _, a := range p.areas {
		p.mount(mux, a)
	}
	mux.HandleFunc("GET /", p.notFound)
	mux.HandleFunc("GET "+pathSignIn, p.signInPage)
	mux.HandleFunc("POST "+pathSignIn, p.signIn)
	mux.HandleFunc("POST /sign-out", p.signOut)
	if p.openID != nil {
		mux.HandleFunc("GET "+pathOpenID, p.toProvider)
		mux.HandleFunc("GET "+pathOpenID+"/back", p.fromProvider)
	}
	mux.Handle("GET /static/", http.StripPrefix("/", cached(http.FileServerFS(files))))
	origins := http.NewCrossOriginProtection()
	if public := p.server.Public().URL; public != "" { // a proxy may rewrite the Host header
		_ = origins.AddTrustedOrigin(public) // ParsePublicURL returns only valid origins
	}
	return origins.Handler(guarded(mux))
}

// oneByOne lets a person ask for a few things at once, and no more.
func (p *Pages) oneByOne(do func(http.ResponseWriter, *http.Request, session)) func(http.ResponseWriter, *http.Request, session) {
	return func(w http.ResponseWriter, r *http.Request, s session) {
		done, err := p.server.Queries.Admit(r.Context(), s.who.String())
		if err != nil {
			p.fail(w, r, s, err)
			return
		}
		defer done()
		do(w, r, s)
	}
}

// changes has the next page show what this one has changed.
func (p *Pages) changes(do func(http.ResponseWriter, *http.Request, session)) func(http.ResponseWriter, *http.Request, session) {
	return func(w http.ResponseWriter, r *http.Request, s session) {
		defer p.memo.Forget()
		do(w, r, s)
	}
}

// guarded keeps a browser from loading or running anything that is not this server's.
func guarded(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for name, value := range map[string]string{
			"Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; font-src 'self'; connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
			"Referrer-Policy":         "same-origin",
			"X-Content-Type-Options":  "nosniff",
			"Cache-Control":           "no-store",
		} {
			w.Header().Set(name, value)
		}
		r.Body = http.MaxBytesReader(w, r.Body, maxForm)
		next.ServeHTTP(w, r)
	})
}

const maxForm = 2 << 20 // a policy, and what a form makes of it

func cached(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "max-age=3600")
		next.ServeHTTP(w, r)
	})
}

// signedIn lets a request through that belongs to a person with the role.
func (p *Pages) signedIn(needs httpapi.Role, next func(http.ResponseWriter, *http.Request, session)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		s, ok := p.sessions.of(r)
		switch {
		case !ok:
			p.draw(w, http.StatusUnauthorized, page{Title: "Sign in", Data: offer{OpenID: p.openID != nil}}, "sign-in")
		case needs > httpapi.Viewer && s.from != httpapi.Address(r): // browsers send cookies to every port of a machine, so that others there may have it
			reason := "you signed in from " + s.from + ", and this request comes from another address: sign out and sign in again"
			p.server.Refuse(r.Context(), s.who, "page.call", r.URL.Path, reason)
			p.draw(w, http.StatusForbidden, p.to(r, s, "Permission denied", reason, nil), "not-done")
		case s.role < needs:
			reason := fmt.Sprintf("this action needs the %s role (your role: %s)", needs, s.role)
			p.server.Refuse(r.Context(), s.who, "page.call", r.URL.Path, reason)
			p.draw(w, http.StatusForbidden, p.to(r, s, "Permission denied", reason, nil), "not-done")
		default:
			next(w, r, s)
		}
	}
}

func (p *Pages) to(r *http.Request, s session, title, told string, data any) page {
	return page{Title: title, At: "/" + strings.SplitN(strings.TrimPrefix(r.URL.Path, "/"), "/", 2)[0], Told: told, Name: s.who.Name, Role: s.role.String(), role: s.role, Hosts: s.hosts, Data: data, Local: s.who.UID != nil, Posted: r.Method == http.MethodPost,
		inSetup: p.inSetup.Load(), guideHidden: hidesGuide(r)}
}

// ask gets what a page shows. One person's pages do not keep the server from others.
func (p *Pages) ask(r *http.Request, s session, v viewRoute) (any, error) {
	done, err := p.server.Queries.Admit(r.Context(), s.who.String())
	if err != nil {
		return nil, err
	}
	defer done()
	return p.memo.Get(memoKey(r.Context(), strings.TrimPrefix(r.URL.RequestURI(), "/live")), nil, func() (any, error) { return v.data(r, s.who) })
}

// show draws a page with what there is to say now. told is what came of an act, "" for nothing.
func (p *Pages) show(w http.ResponseWriter, r *http.Request, s session, v viewRoute, told string) {
	if p.deferred(r, v) {
		v.template = "loading"
		p.render(w, r, s, v, told, nil)
		return
	}
	data, err := p.ask(r, s, v)
	if err != nil {
		p.fail(w, r, s, err)
		return
	}
	p.render(w, r, s, v, told, data)
}

// render draws a view with the given data. Data with form errors gets status 400 and no live updates.
func (p *Pages) render(w http.ResponseWriter, r *http.Request, s session, v viewRoute, told string, data any) {
	data, err := query.Redact(r.Context(), p.server.Service, data)
	if err != nil {
		p.fail(w, r, s, err)
		return
	}
	out, status := p.to(r, s, v.title, told, data), http.StatusOK
	out.Assets, out.At = v.assets, cmp.Or(v.section, out.At)
	if titled, ok := data.(interface{ pageTitle() string }); ok {
		out.Title = titled.pageTitle()
	}
	live := v.live && (r.Method == http.MethodGet || v.liveAfterPost)
	if f, ok := data.(interface{ invalid() bool }); ok && f.invalid() {
		status = http.StatusBadRequest
	} else if m, ok := data.(interface{ missing() bool }); ok && m.missing() {
		status = http.StatusNotFound
	} else if live {
		out.Live = "/live" + r.URL.RequestURI()
	}
	p.draw(w, status, out, v.template)
}

// notFound serves the error page for an unknown address. Clients other than browsers get plain text.
func (p *Pages) notFound(w http.ResponseWriter, r *http.Request) {
	if !strings.Contains(r.Header.Get("Accept"), "text/html") {
		http.NotFound(w, r)
		return
	}
	out := page{Title: "Page not found", Told: "There is no page at this address."}
	if s, ok := p.sessions.of(r); ok {
		out = p.to(r, s, out.Title, out.Told, nil)
	}
	p.draw(w, http.StatusNotFound, out, "not-done")
}

// fail says what went wrong.
func (p *Pages) fail(w http.ResponseWriter, r *http.Request, s session, err error) {
	if e, ok := errors.AsType[httpapi.OutsideError](err); ok {
		p.server.Refuse(r.Context(), s.who, "page.call", r.URL.Path, e.Reason)
	}
	status, text := p.words(r, err)
	if refused, ok := errors.AsType[*server.RefusedError](p.server.RedactRefusal(r.Context(), err)); ok && refused.Partial {
		p.draw(w, status, p.to(r, s, "Partly failed", text, refused), "not-done")
		return
	}
	p.draw(w, status, p.to(r, s, cmp.Or(map[int]string{http.StatusNotFound: "Not found"}[status], "Request failed"), text, nil), "not-done")
}

// words say it as the command line does.
func (p *Pages) words(r *http.Request, err error) (status int, text string) {
	err = p.server.RedactRefusal(r.Context(), err)
	if refused, ok := errors.AsType[*server.RefusedError](err); ok {
		if status = http.StatusConflict; refused.NotFound {
			status = http.StatusNotFound
		}
		if refused.Hint != "" {
			return status, withoutCommands(refused.Reason + " (" + refused.Hint + ")")
		}
		return status, withoutCommands(refused.Reason)
	}
	if errors.Is(err, httpapi.ErrBadRequest) {
		return http.StatusBadRequest, err.Error()
	}
	p.log.Error("page failed", "path", r.URL.Path, "err", err)
	return http.StatusInternalServerError, "the request failed on the server: " + humanize.FirstLine(err.Error())
}

func (p *Pages) draw(w http.ResponseWriter, status int, data page, name string) {
	data.Simulated, data.hasBundles = p.Simulated, p.hasBundles.Load()
	var b bytes.Buffer
	if err := p.drawn[name].ExecuteTemplate(&b, "frame", data); err != nil {
		p.log.Error("cannot render page", "page", name, "err", err)
		http.Error(w, "cannot render this page: use the afloat command instead, and check the server log", http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	_, _ = w.Write(b.Bytes()) // the browser may be gone
}

// liveEvery is how often a page looks for what is new.
const liveEvery = 2 * time.Second

// eventLines starts a new data line at each line break. In an event stream, a lone CR is one too.
var eventLines = strings.NewReplacer("\r\n", "\ndata: ", "\r", "\ndata: ", "\n", "\ndata: ")

// follow sends a page anew each time that it has changed, as server-sent events.
func (p *Pages) follow(w http.ResponseWriter, r *http.Request, s session, v viewRoute) {
	out := http.NewResponseController(w)
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no") // or nginx holds the events back
	tick := time.NewTicker(liveEvery)
	defer tick.Stop()
	for last := ""; ; {
		data, err := p.ask(r, s, v)
		if err == nil {
			data, err = query.Redact(r.Context(), p.server.Service, data)
		}
		if err != nil {
			return // the browser asks again
		}
		var b bytes.Buffer
		if err := p.drawn[v.template].ExecuteTemplate(&b, "page", p.to(r, s, v.title, "", data)); err != nil {
			return
		}
		send := ": nothing new\n\n"
		if text := b.String(); text != last {
			last, send = text, "data: "+eventLines.Replace(text)+"\n\n"
		}
		_ = out.SetWriteDeadline(time.Now().Add(p.api.Patience))
		if _, err := w.Write([]byte(send)); err != nil || out.Flush() != nil {
			return
		}
		select {
		case <-r.Context().Done():
			return
		case <-tick.C:
		}
		if _, still := p.sessions.of(r); !still {
			return
		}
	}
}
