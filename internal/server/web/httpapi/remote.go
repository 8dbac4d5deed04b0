package httpapi

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/scope"
)

// Remote is the handler of the same API for operators elsewhere, who show a key.
func (o *API) Remote() http.Handler {
	return o.mux(func(w http.ResponseWriter, req *http.Request, r route) {
		key, err := o.Key(req)
		if err != nil {
			o.server.Refuse(req.Context(), audit.Actor{Kind: audit.ActorStranger, Name: Address(req)}, "api.key", r.pattern, err.Error())
			Respond(w, o.log, nil, err)
			return
		}
		role, err := ParseRole(key.Role)
		if err != nil {
			Respond(w, o.log, nil, err)
			return
		}
		req, err = withRights(req, key)
		if err != nil {
			Respond(w, o.log, nil, err)
			return
		}
		who := audit.Actor{Kind: audit.ActorOperator, Name: key.Name + enrol.KeyMark + key.ID + ")", Person: key.Person, Role: key.Role}
		o.answer(w, req, r, who, role, `ask an administrator to run "afloat access create" with that role`)
	})
}

// withRights returns a request with the limits of its key.
func withRights(r *http.Request, key enrol.Access) (*http.Request, error) {
	r = WithLimit(r, key.Select)
	if !key.Tightened {
		return r.WithContext(scope.WithLegacyRights(r.Context())), nil
	}
	return WithScope(r, key.Select)
}

// Key returns the valid API key that a request carries.
func (o *API) Key(r *http.Request) (enrol.Access, error) {
	text, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	if !ok {
		return enrol.Access{}, &server.RefusedError{Code: reason.Unauthenticated, Reason: "remote access requires an API key", Hint: `run "afloat access create" on the server, then "afloat login" here`}
	}
	key, err := enrol.ParseKey(text)
	if err != nil {
		return enrol.Access{}, &server.RefusedError{Code: reason.Unauthenticated, Reason: err.Error()}
	}
	return o.server.Opened(key)
}

// limitKey has the selector of the only hosts that the caller may act on.
type limitKey struct{}

// WithLimit returns the request of a caller who may act only on the selected hosts.
func WithLimit(r *http.Request, selector string) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), limitKey{}, selector))
}

// limit is that selector, "" for all hosts.
func limit(r *http.Request) string {
	text, _ := r.Context().Value(limitKey{}).(string)
	return text
}

// within refuses an act on hosts that are not the caller's.
func (o *API) within(r *http.Request, hosts fleet.Selector) error {
	text := limit(r)
	if text == "" {
		return nil
	}
	mine, err := fleet.ParseSelector(text)
	if err != nil {
		return err
	}
	if hosts.Narrows(mine) {
		return nil
	}
	return outside("permission denied: the key is limited to hosts with "+text+", and this request could affect others", "add "+text+" to the selector")
}

// Unlimited refuses what may concern any host, now or later, to who may act on some.
func Unlimited(r *http.Request) error {
	if text := limit(r); text != "" {
		return outside("permission denied: the key is limited to hosts with "+text+", and this request affects the whole fleet", "ask an administrator to run the command on the server")
	}
	return nil
}

// byHand refuses to a key what would outlast it, or open more than it does.
func byHand(r *http.Request) error {
	if _, key := r.Context().Value(limitKey{}).(string); key {
		return outside("permission denied: an API key cannot do this, because the result would outlive the key", "ask an administrator to run the command on the server")
	}
	return nil
}

// OutsideError is the refusal of what a key is not for. No act records it, as none was begun.
type OutsideError struct{ *server.RefusedError }

func (e OutsideError) Unwrap() error { return e.RefusedError }

func outside(why, hint string) error {
	return OutsideError{&server.RefusedError{Code: reason.PermissionDenied, Reason: why, Hint: hint}}
}

// WithinPolicy refuses a policy that selects hosts outside the caller's scope.
func (o *API) WithinPolicy(r *http.Request, text string) error {
	p, err := policy.Parse(policy.WithWaves([]byte(text), func(fleet.Selector) int { return 1 }))
	if err != nil { // an earlier release may have stored it
		p, err = policy.Outline([]byte(text))
	}
	if err != nil {
		return nil // starting it says what is wrong
	}
	return o.within(r, p.Select)
}

func (o *API) WithinRollout(r *http.Request, id string) error {
	if limit(r) == "" {
		return nil
	}
	sel, err := o.server.Selects(r.Context(), id)
	if err != nil {
		return err
	}
	return o.within(r, sel)
}

func (o *API) Keys(r *http.Request, _ audit.Actor) ([]api.Key, error) {
	all, err := o.server.AllAccess(r.Context())
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(a enrol.Access) bool { return !scope.Of(r.Context()).CoversText(a.Select) })
	out := make([]api.Key, len(all))
	for i, a := range all {
		a.Expires = o.server.WorksUntil(a.Expires, a.CAHash)
		out[i] = api.Key{ID: a.ID, Name: a.Name, Role: api.Role(a.Role), Select: a.Select, Expires: a.Expires, By: a.By, State: api.KeyValid, Legacy: !a.Tightened}
		switch {
		case a.Revoked:
			out[i].State = api.KeyRevoked
		case o.server.WallTime().After(a.Expires):
			out[i].State = api.KeyExpired
		}
	}
	return out, nil
}

func (o *API) newAccess(r *http.Request, who audit.Actor, req api.CreateKeyRequest) (api.CreatedKey, error) {
	if err := byHand(r); err != nil {
		return api.CreatedKey{}, err
	}
	role, err := ParseRole(string(req.Role))
	if err != nil {
		return api.CreatedKey{}, BadRequest(err)
	}
	key, a, err := o.server.NewAccess(r.Context(), who, enrol.Access{Name: req.Name, Role: role.String(), Person: wire.Line(req.Person, 100), Select: req.Select, Tightened: true}, time.Duration(req.TTLSeconds)*time.Second)
	if err != nil {
		return api.CreatedKey{}, err
	}
	return api.CreatedKey{ID: a.ID, Key: enrol.KeyString(key), Expires: a.Expires, Server: o.server.URL()}, nil
}

// signInLink makes a link for whoever asks on the local socket.
func (o *API) signInLink(r *http.Request, who audit.Actor) (api.SignInLink, error) {
	if who.UID == nil { // a session would outlive the key that asks for it
		return api.SignInLink{}, &server.RefusedError{Code: reason.PermissionDenied, Reason: "sign-in links can be created only on the server", Hint: `run "afloat web" on the server`}
	}
	role, err := ParseRole(who.Role)
	if err != nil {
		return api.SignInLink{}, err
	}
	return o.UI.SignInLink(who, role), nil
}

func (o *API) signOutPerson(r *http.Request, who audit.Actor, req api.IDRequest) (struct{}, error) {
	return struct{}{}, o.UI.SignOut(r.Context(), who, req.ID)
}
