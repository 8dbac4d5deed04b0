package web

import (
	"net/http"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/server"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
	"github.com/afloat-project/afloat/internal/server/web/ui"
)

// measured turns down whoever has asked for too much: people and hosts each for themselves, and all
// strangers at an address together.
func measured(grants func(*http.Request) bool, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !grants(r) {
			w.Header().Set("Retry-After", "1")
			httpapi.Fail(w, http.StatusTooManyRequests, reason.RateLimited, "too many requests from this address", "try again in a few seconds")
			return
		}
		next.ServeHTTP(w, r)
	})
}

// known tells authenticated clients from the others.
type known struct {
	server *server.Server
	api    *httpapi.API
	people *ui.Pages
}

func (o known) grants(r *http.Request) bool {
	who, until := o.shown(r)
	return o.server.GrantsRequest(r, who, until)
}

// shown is who a request shows to be known here, "" for a stranger. It takes a hash and a look into a
// map, so that a forged session costs next to nothing. until is how long somebody has signed in for.
func (o known) shown(r *http.Request) (who string, until time.Time) {
	if name, until, ok := o.people.Person(r); ok {
		return "person " + name, until
	}
	if key, err := o.api.Key(r); err == nil {
		return key.ID, time.Time{}
	}
	return "", time.Time{}
}
