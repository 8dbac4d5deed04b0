package web

import (
	"net/http"
	"time"

	"github.com/afloat-project/afloat/api"
)

// measured turns down whoever has asked for too much: people and hosts each for themselves, and all
// strangers at an address together.
func measured(grants func(*http.Request) bool, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !grants(r) {
			w.Header().Set("Retry-After", "1")
			writeJSON(w, http.StatusTooManyRequests, api.Error{Error: "too many requests from this address", Hint: "try again in a few seconds"})
			return
		}
		next.ServeHTTP(w, r)
	})
}

func (o *operators) grants(r *http.Request) bool {
	v := visitorOf(r)
	who, until := o.shown(r)
	if !until.IsZero() && v.mark != "" {
		o.server.Regular(v.mark, until)
		v.from.Store(&v.mark)
	}
	if who == "" {
		who = v.guest
	}
	if who != "" {
		return o.server.GrantsKnown(who)
	}
	return o.server.Grants(r.RemoteAddr)
}

// shown is who a request shows to be known here, "" for a stranger. It takes a hash and a look into a
// map, so that a forged session costs next to nothing. until is how long somebody has signed in for.
func (o *operators) shown(r *http.Request) (who string, until time.Time) {
	if s, ok := o.sessions.of(r); ok {
		return "person " + s.who.Name, s.until
	}
	if r.URL.Path == pathSignIn {
		if s, ok := o.sessions.peek(r.URL.Query().Get("key")); ok {
			return "person " + s.who.Name, time.Time{}
		}
	}
	if key, err := o.key(r); err == nil {
		return key.ID, time.Time{}
	}
	return "", time.Time{}
}
