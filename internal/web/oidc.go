package web

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"afloat/internal/audit"
	"afloat/internal/fleet"
	"afloat/internal/server"
	"afloat/internal/wire"
)

// OpenID lets people sign in with what their organisation knows of them.
type OpenID struct {
	Issuer, Client, Secret string
	Groups                 map[string]grant
	// GroupsClaim is the claim that has a person's groups, "groups" by default.
	GroupsClaim string
}

// grant is what people of a group may do, and on which hosts: a selector, "" for all.
type grant struct {
	role  Role
	hosts string
}

// parseGrant reads a role, or one for some hosts: operator:service=db.
func parseGrant(text string) (g grant, err error) {
	role, hosts, _ := strings.Cut(text, ":")
	if g.role, err = ParseRole(role); err == nil {
		_, err = fleet.ParseSelector(hosts)
	}
	g.hosts = hosts
	return g, err
}

// beats says that a person of both groups has this one's rights.
func (g grant) beats(other grant) bool {
	return g.role > other.role || g.role == other.role && g.hosts == ""
}

// ParseOpenID reads the flags: groups are such as sre=operator, or dba=operator:service=db.
func ParseOpenID(issuer, client, secret string, groups map[string]string) (*OpenID, error) {
	u, err := url.Parse(issuer)
	if err != nil || u.Host == "" || u.Scheme != "https" && !isLocal(u) {
		return nil, fmt.Errorf("cannot let people sign in by %q: want the issuer's https URL", issuer)
	}
	if client == "" || len(groups) == 0 {
		return nil, errors.New("cannot let people sign in by OpenID without a client and groups: each group has a role")
	}
	o := &OpenID{Issuer: issuer, Client: client, Secret: secret, Groups: map[string]grant{}, GroupsClaim: "groups"}
	for group, role := range groups {
		if o.Groups[group], err = parseGrant(role); err != nil {
			return nil, fmt.Errorf("group %s: %w", group, err)
		}
	}
	return o, nil
}

func isLocal(u *url.URL) bool { return u.Hostname() == "127.0.0.1" || u.Hostname() == "localhost" }

const (
	stateCookie = "__Host-afloat-state"
	stateLasts  = 10 * time.Minute
	pathOpenID  = "/sign-in/openid"
	// providerLasts is how long is remembered where the issuer's parts are.
	providerLasts = time.Hour
)

// attempts know who is at the provider just now by what people bring back: so nobody can fill
// the memory with attempts, or push out those of others.
type attempts struct {
	secret   [32]byte
	mu       sync.Mutex // guards the rest
	provider *oidc.Provider
	until    time.Time
}

func newAttempts() *attempts {
	a := &attempts{}
	_, _ = rand.Read(a.secret[:]) // it never fails
	return a
}

// begin makes the state of an attempt: a lot, when it ends, and a signature.
func (a *attempts) begin() string {
	text := fmt.Sprintf("%s.%d", rand.Text(), time.Now().Add(stateLasts).Unix())
	return text + "." + a.derive("state", text)
}

// begun says whether an attempt was begun here, and is not over.
func (a *attempts) begun(state string) bool {
	at := strings.LastIndexByte(state, '.')
	if at < 0 || !hmac.Equal([]byte(state[at+1:]), []byte(a.derive("state", state[:at]))) {
		return false
	}
	_, until, _ := strings.Cut(state[:at], ".")
	ends, err := strconv.ParseInt(until, 10, 64)
	return err == nil && time.Now().Unix() <= ends
}

// derive makes the secrets of an attempt from its state: the nonce, and what proves to the
// provider that the same server asks.
func (a *attempts) derive(what, state string) string {
	mac := hmac.New(sha256.New, a.secret[:])
	_, _ = fmt.Fprintf(mac, "%s %s", what, state) // it never fails
	return hex.EncodeToString(mac.Sum(nil))
}

// provider asks the issuer where its parts are when somebody wants to sign in: it may be down when the server starts.
func (p *pages) provider(ctx context.Context) (*oidc.Provider, *oauth2.Config, error) {
	a := p.attempts
	a.mu.Lock()
	defer a.mu.Unlock()
	if time.Now().After(a.until) {
		found, err := oidc.NewProvider(ctx, p.openID.Issuer)
		if err != nil {
			return nil, nil, fmt.Errorf("ask %s how to sign in: %w", p.openID.Issuer, err)
		}
		a.provider, a.until = found, time.Now().Add(providerLasts)
	}
	return a.provider, &oauth2.Config{ClientID: p.openID.Client, ClientSecret: p.openID.Secret, Endpoint: a.provider.Endpoint(),
		RedirectURL: p.server.URL() + pathOpenID + "/back", Scopes: []string{oidc.ScopeOpenID, "profile", "email", "groups"}}, nil
}

const providerAnswers = 10 * time.Second

// toProvider sends a person there.
func (p *pages) toProvider(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), providerAnswers)
	defer cancel()
	_, conf, err := p.provider(ctx)
	if err != nil {
		p.notIn(w, r, err)
		return
	}
	state := p.attempts.begin()
	http.SetCookie(w, &http.Cookie{Name: stateCookie, Value: state, Path: "/", MaxAge: int(stateLasts.Seconds()), Secure: true, HttpOnly: true, SameSite: http.SameSiteLaxMode})
	http.Redirect(w, r, conf.AuthCodeURL(state, oidc.Nonce(p.attempts.derive("nonce", state)), oauth2.S256ChallengeOption(p.attempts.derive("verifier", state))), http.StatusSeeOther)
}

// fromProvider is where people come back to.
func (p *pages) fromProvider(w http.ResponseWriter, r *http.Request) {
	who, may, err := p.identified(r)
	if err != nil {
		p.notIn(w, r, err)
		return
	}
	value, _, _ := p.sessions.signIn(p.sessions.link(who, may), address(r))
	if err := p.server.Note(r.Context(), who, "page.sign-in", p.openID.Issuer); err != nil {
		p.notIn(w, r, err)
		return
	}
	p.setCookie(w, r, value, sessionLasts)
}

// identified is whom the provider has sent back, and what they may do here.
func (p *pages) identified(r *http.Request) (who audit.Actor, may grant, err error) {
	ctx, cancel := context.WithTimeout(r.Context(), providerAnswers)
	defer cancel()
	q := r.URL.Query()
	kept, missing := r.Cookie(stateCookie)
	state := q.Get("state")
	if missing != nil || kept.Value != state || !p.attempts.begun(state) {
		return who, may, deny("this sign-in was not begun here, or more than %s ago", stateLasts)
	}
	if said := q.Get("error"); said != "" {
		return who, may, deny("%s says: %s %s", p.openID.Issuer, wire.Line(said, 100), wire.Line(q.Get("error_description"), 300))
	}
	found, conf, err := p.provider(ctx)
	if err != nil {
		return who, may, err
	}
	token, err := conf.Exchange(ctx, q.Get("code"), oauth2.VerifierOption(p.attempts.derive("verifier", state)))
	if err != nil {
		return who, may, deny("%s does not confirm it: %v", p.openID.Issuer, err)
	}
	raw, _ := token.Extra("id_token").(string)
	id, err := found.Verifier(&oidc.Config{ClientID: p.openID.Client}).Verify(ctx, raw)
	if err != nil || id.Nonce != p.attempts.derive("nonce", state) {
		return who, may, deny("%s names nobody who can be trusted: %v", p.openID.Issuer, err)
	}
	claims := map[string]any{}
	if err := id.Claims(&claims); err != nil {
		return who, may, deny("%s names nobody: %v", p.openID.Issuer, err)
	}
	return p.openID.whoIs(claims)
}

// whoIs takes the highest role of a person's groups.
func (o *OpenID) whoIs(claims map[string]any) (who audit.Actor, may grant, err error) {
	name := nameIn(claims)
	if name == "" {
		return who, may, deny("%s names nobody for certain: it must say an email address that it has verified, or a sub", o.Issuer)
	}
	groups, _ := claims[o.GroupsClaim].([]any)
	in := false
	for _, g := range groups {
		text, _ := g.(string)
		if one, known := o.Groups[text]; known && (!in || one.beats(may)) {
			may, in = one, true
		}
	}
	if !in {
		return who, may, deny("%s is in no group that may come in here", name)
	}
	return audit.Actor{Kind: audit.ActorOperator, Name: name, Role: may.role.String()}, may, nil
}

// nameIn is what nobody can change in his own profile: an address that was verified, or else what the
// provider calls him by itself. It must not look like anything that the audit says of others.
func nameIn(claims map[string]any) string {
	name, _ := claims["email"].(string)
	if verified, said := claims["email_verified"].(bool); said && !verified || name == "" {
		name, _ = claims["sub"].(string)
	}
	return strings.NewReplacer("(", "", ")", "").Replace(wire.Line(name, 100))
}

func deny(format string, args ...any) error {
	return &server.RefusedError{Reason: strings.TrimSpace(fmt.Sprintf(format, args...))}
}

// notIn says why somebody is not signed in, and records it.
func (p *pages) notIn(w http.ResponseWriter, r *http.Request, err error) {
	status, text := p.words(r, err)
	p.server.Refuse(r.Context(), audit.Actor{Kind: audit.ActorStranger, Name: address(r)}, "page.sign-in", p.openID.Issuer, text)
	p.draw(w, status, page{Title: "Sign in", Told: text, Data: offer{OpenID: true}}, "sign-in")
}
