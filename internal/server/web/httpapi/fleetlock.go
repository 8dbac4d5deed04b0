package httpapi

import (
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server"
	"github.com/afloat-project/afloat/internal/server/identity"
)

// PathFleetLock is what hosts without an agent have as their base URL, with a join token
// behind it: the protocol has no other place for a secret.
const PathFleetLock = "/fleetlock/"

// fleetLock serves version 1 of the FleetLock protocol, by which hosts that update
// themselves ask for leave to reboot.
type fleetLock struct {
	server *server.Server
	log    *slog.Logger
}

func (f *fleetLock) routes(mux Mux) {
	mux.HandleFunc("POST "+PathFleetLock+"{token}/v1/pre-reboot", func(w http.ResponseWriter, r *http.Request) {
		if c, ok := f.client(w, r); ok {
			f.answer(w, f.server.Lock(r.Context(), c))
		}
	})
	mux.HandleFunc("POST "+PathFleetLock+"{token}/v1/steady-state", func(w http.ResponseWriter, r *http.Request) {
		if c, ok := f.client(w, r); ok {
			f.answer(w, f.server.Unlock(r.Context(), c))
		}
	})
}

// lockProblem is the protocol's answer to what was not done.
type lockProblem struct {
	Kind  string `json:"kind"`
	Value string `json:"value"`
}

const maxLockRequest = 4096

var (
	lockGroup = lazy.Regexp(`^[a-zA-Z0-9.-]{1,63}$`)
	lockID    = lazy.Regexp(`^[!-~]{1,128}$`)
)

// client reads who asks, or answers what is wrong with the request and returns false.
func (f *fleetLock) client(w http.ResponseWriter, r *http.Request) (c identity.LockClient, ok bool) {
	refuse := func(status int, kind, value string) (identity.LockClient, bool) {
		Write(w, status, lockProblem{kind, value})
		return c, false
	}
	if r.Header.Get("fleet-lock-protocol") != "true" {
		return refuse(http.StatusBadRequest, "missing_header", "the header fleet-lock-protocol: true is missing")
	}
	token, err := wire.ParseToken(r.PathValue("token"))
	if err != nil {
		return refuse(http.StatusForbidden, identity.LockStranger, err.Error())
	}
	var body struct {
		Params struct {
			ID    string `json:"id"`
			Group string `json:"group"`
		} `json:"client_params"`
	}
	data, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxLockRequest))
	if err == nil {
		err = json.Unmarshal(data, &body)
	}
	p := body.Params
	switch {
	case err != nil:
		return refuse(http.StatusBadRequest, "invalid_request", "cannot read the request: "+err.Error())
	case !lockID().MatchString(p.ID):
		return refuse(http.StatusBadRequest, identity.LockStranger, "client_params.id: expected 1 to 128 printable ASCII characters, without spaces")
	case !lockGroup().MatchString(p.Group):
		return refuse(http.StatusBadRequest, "unknown_group", "client_params.group: expected 1 to 63 letters, digits, dots and dashes")
	}
	return identity.LockClient{Token: token, Group: p.Group, ID: p.ID, From: remote(r)}, true
}

func (f *fleetLock) answer(w http.ResponseWriter, err error) {
	if err == nil {
		Write(w, http.StatusOK, struct{}{})
		return
	}
	if e, ok := errors.AsType[*identity.LockError](err); ok {
		status := http.StatusConflict
		if e.Kind == identity.LockStranger {
			status = http.StatusForbidden
		}
		Write(w, status, lockProblem{e.Kind, e.Reason})
		return
	}
	f.log.Error("FleetLock request failed", "err", err)
	Write(w, http.StatusInternalServerError, lockProblem{"failed_lock", "server error: " + humanize.FirstLine(err.Error())})
}
