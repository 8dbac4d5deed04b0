package httpapi

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server"
	"github.com/afloat-project/afloat/internal/server/identity"
	"github.com/afloat-project/afloat/internal/server/query"
)

// The handlers of the routes that name a resource in their path. Those that change something
// call the handler of the equivalent route with a body, so that both have the same guards.

func (o *API) host(r *http.Request, _ audit.Actor) (api.Host, error) {
	h, err := o.server.Host(r.Context(), r.PathValue("name"))
	if err != nil {
		return h, err
	}
	one := []api.Host{h}
	err = o.server.AddConditions(r.Context(), one)
	return one[0], err
}

func (o *API) setMode(r *http.Request, who audit.Actor, req api.ModeRequest) (api.Host, error) {
	mode := req.Mode
	if mode != api.ModeObserve && mode != api.ModeAct {
		return api.Host{}, BadRequest(fmt.Errorf("mode %.30q: expected observe or act", mode))
	}
	h, err := o.server.Host(r.Context(), r.PathValue("name"))
	if err != nil {
		return h, err
	}
	selector, err := selectorOf(r, h)
	if err != nil {
		return h, err
	}
	if _, err := o.SetHostMode(r, who, api.SetModeRequest{Select: selector, Mode: mode}); err != nil {
		return h, err
	}
	return o.server.Host(r.Context(), h.ID)
}

func (o *API) patchLabels(r *http.Request, who audit.Actor, req api.LabelChange) (api.Host, error) {
	if err := identity.CheckLabelling(req); err != nil {
		return api.Host{}, BadRequest(err)
	}
	if _, err := o.hostLabel(r, who, api.LabelRequest{Host: r.PathValue("name"), LabelChange: req}); err != nil {
		return api.Host{}, err
	}
	return o.host(r, who)
}

func (o *API) revokeHost(r *http.Request, who audit.Actor, req api.RevokeRequest) (api.RevokeHostResult, error) {
	return o.hostRevoke(r, who, api.RevokeHostRequest{ID: r.PathValue("name"), Reason: req.Reason, Stolen: req.Stolen, SameToken: req.SameToken, KeepToken: req.KeepToken})
}

func (o *API) rolloutStatus(r *http.Request, _ audit.Actor) (api.Rollout, error) {
	detail, err := o.follow(r, query.Nobody)
	return detail.Rollout, err
}

func (o *API) rolloutHosts(r *http.Request, _ audit.Actor) ([]api.RolloutHost, error) {
	detail, err := o.follow(r, 0)
	return detail.Members, err
}

func (o *API) rolloutAction(verb api.RolloutVerb) handler {
	return on(o.rolloutStatus, action("id", func(r *http.Request, who audit.Actor, req api.IDRequest) (api.Rollout, error) {
		return o.Do(r, who, api.ControlRolloutRequest{ID: req.ID, Verb: verb, Reason: req.Reason})
	}))
}

// haltAction is rolloutAction for a pause or an abort.
func (o *API) haltAction(verb api.RolloutVerb) handler {
	return on(o.rolloutStatus, withOptional(func(r *http.Request, who audit.Actor, req api.HaltRolloutRequest) (api.Rollout, error) {
		return o.Do(r, who, api.ControlRolloutRequest{ID: r.PathValue("id"), Verb: verb, Reason: req.Reason, Revert: req.Revert})
	}))
}

func (o *API) bundle(r *http.Request, who audit.Actor) (api.Bundle, error) {
	digest, err := o.server.FindBundle(r.Context(), r.PathValue("digest"))
	if err != nil {
		return api.Bundle{}, err
	}
	all, err := o.bundles(r, who)
	return find(all, err, "bundle", string(digest), func(b api.Bundle) bool { return string(b.Digest) == string(digest) })
}

// allowBundle also accepts a digest prefix, like the other routes of a bundle.
func (o *API) allowBundle(r *http.Request, who audit.Actor, req api.IDRequest) (struct{}, error) {
	if strings.TrimSpace(req.Reason) == "" {
		return struct{}{}, BadRequest(errors.New("reason: required to allow a reverted bundle"))
	}
	if b, err := o.bundle(r, who); err == nil && b.Manifest.Name != req.ID {
		req.ID = string(b.Digest)
	}
	return o.allow(r, who, req)
}

func (o *API) token(r *http.Request, who audit.Actor) (api.Token, error) {
	id := r.PathValue("id")
	all, err := o.Tokens(r, who)
	return find(all, err, "token", id, func(t api.Token) bool { return t.ID == id })
}

// accessKey returns the API key with that ID, or the only one with that name that is not revoked.
func (o *API) accessKey(r *http.Request, who audit.Actor) (api.Key, error) {
	return o.keyNamed(r, who, r.PathValue("id"))
}

func (o *API) keyNamed(r *http.Request, who audit.Actor, id string) (api.Key, error) {
	all, err := o.Keys(r, who)
	return find(all, err, "key", id, func(a api.Key) bool { return a.ID == id || a.Name == id && a.State != api.KeyRevoked })
}

// find returns the only item that matches. err is the error of listing the items.
func find[T any](all []T, err error, kind, name string, matches func(T) bool) (none T, _ error) {
	all = slices.DeleteFunc(all, func(item T) bool { return !matches(item) })
	switch {
	case err != nil:
		return none, err
	case len(all) == 0:
		return none, &server.RefusedError{Code: reason.NotFound, Reason: fmt.Sprintf("%s %.100q not found", kind, name), NotFound: true}
	case len(all) > 1:
		return none, &server.RefusedError{Code: reason.AmbiguousName, Reason: fmt.Sprintf("%d %ss are named %q", len(all), kind, name), Hint: "use the ID"}
	}
	return all[0], nil
}
