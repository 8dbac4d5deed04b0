package ui

import (
	"net/http"
	"net/url"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

// pathSignIn has the key of a link in its query, also when a person presses the button there.
const pathSignIn = "/sign-in"

const linkExpired = `This link was already used or has expired (limit: 5 minutes). Run "afloat web" for a new one.`

// offer is what the page to sign in shows: without a key it says where to get one.
type offer struct {
	Key, As, Role string
	OpenID        bool // there is another way in
}

// SignInLink makes a one-time link.
func (p *Pages) SignInLink(who audit.Actor, role httpapi.Role) api.SignInLink {
	key := p.sessions.link(who, grant{role: role})
	return api.SignInLink{URL: p.server.PublicURL() + pathSignIn + "?" + url.Values{"key": {key}}.Encode(), Expires: time.Now().Add(linkLasts)}
}

// signInPage asks once more: whoever merely looks at a link, as chat programs do, must not use it up.
func (p *Pages) signInPage(w http.ResponseWriter, r *http.Request) {
	key := r.URL.Query().Get("key")
	s, ok := p.sessions.peek(key)
	if !ok {
		told := ""
		if key != "" {
			told = linkExpired
		}
		p.draw(w, http.StatusUnauthorized, page{Title: "Sign in", Told: told, Data: offer{OpenID: p.openID != nil}}, "sign-in")
		return
	}
	p.draw(w, http.StatusOK, page{Title: "Sign in", Data: offer{Key: key, As: s.who.Name, Role: s.role.String()}}, "sign-in")
}

func (p *Pages) signIn(w http.ResponseWriter, r *http.Request) {
	value, s, ok := p.sessions.signIn(r.FormValue("key"), httpapi.Address(r))
	if !ok {
		p.server.Refuse(r.Context(), audit.Actor{Kind: audit.ActorStranger, Name: httpapi.Address(r)}, "page.sign-in", "", "the sign-in link is used, expired or unknown")
		p.draw(w, http.StatusUnauthorized, page{Title: "Sign in", Told: linkExpired, Data: offer{OpenID: p.openID != nil}}, "sign-in")
		return
	}
	if err := p.server.Note(r.Context(), s.who, "page.sign-in", httpapi.Address(r)); err != nil {
		p.fail(w, r, s, err)
		return
	}
	p.setCookie(w, r, value, sessionLasts)
}

func (p *Pages) signOut(w http.ResponseWriter, r *http.Request) {
	s, ok := p.sessions.of(r)
	if !ok { // a stranger makes the store write nothing
		http.Redirect(w, r, "/", http.StatusSeeOther)
		return
	}
	p.sessions.signOut(r)
	if err := p.server.Note(r.Context(), s.who, "page.sign-out", httpapi.Address(r)); err != nil {
		p.log.Error("cannot write the sign-out to the audit log", "err", err)
	}
	p.setCookie(w, r, "", -time.Second)
}
