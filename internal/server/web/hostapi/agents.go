// Package web serves HTTP: to hosts over TLS (join, renew, bundles) and to
// operators over a unix socket, where the peer's uid decides the role. It
// translates between JSON and the server's methods and decides nothing else.
package web

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server"
	"github.com/afloat-project/afloat/internal/server/store"
)

// agentsAnd is the handler of the TLS listener: hosts have their paths, operators
// elsewhere the API, and people with a browser all others.
func agentsAnd(o *operators, people http.Handler) http.Handler {
	s, h := o.server, &agents{server: o.server, log: o.log, bundles: o.server.OpenBundle}
	mux := http.NewServeMux()
	mux.HandleFunc("POST "+wire.PathJoin, asked(h, s.Join))
	mux.HandleFunc("GET "+wire.PathNonce, h.nonce)
	mux.HandleFunc("POST "+wire.PathRenew, asked(h, s.Renew))
	mux.HandleFunc("GET "+wire.PathBundle+"{digest}", h.bundle)
	(&fleetLock{server: s, log: o.log}).routes(mux)
	mux.HandleFunc("GET /healthz", h.health)
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry(s), promhttp.HandlerOpts{}))
	mux.Handle("/v1/", o.remote())
	mux.Handle("/", people)
	return measured(o.grants, speaking(mux))
}

// speaking says in each answer which protocol this server speaks.
func speaking(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(wire.HeaderProtocol, strconv.Itoa(wire.Protocol))
		next.ServeHTTP(w, r)
	})
}

// spoken is the protocol of the host that asks.
func spoken(r *http.Request) int { return wire.Speaks(r.Header.Get(wire.HeaderProtocol)) }

type agents struct {
	server  *server.Server
	log     *slog.Logger
	bundles func(context.Context, bundle.Digest) (*os.File, error)
}

// asked hands what a host asks for to the server, and answers in the host's protocol.
func asked[Q, A any](h *agents, do func(context.Context, Q, net.Addr) (A, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var req Q
		if !readJSON(w, r, &req) {
			return
		}
		reply, err := do(r.Context(), req, remote(r))
		respond(w, h.log, wire.For(spoken(r), reply), err)
	}
}

func (h *agents) nonce(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	respond(w, h.log, h.server.Nonce(), nil)
}

// bundle serves a file that its name is the hash of: any cache may keep it for ever.
func (h *agents) bundle(w http.ResponseWriter, r *http.Request) {
	d := bundle.Digest(r.PathValue("digest"))
	f, err := h.bundles(r.Context(), d)
	if err != nil {
		respond(w, h.log, nil, err)
		return
	}
	defer f.Close()
	w.Header().Set("Cache-Control", "public, max-age=31536000, immutable")
	if visitorOf(r).guest != "" { // left open, those of one batch of hosts keep out the next
		w.Header().Set("Connection", "close")
	}
	w.Header().Set("ETag", `"`+string(d)+`"`)
	w.Header().Set("Content-Type", "application/octet-stream")
	http.ServeContent(w, r, "", time.Time{}, f)
}

func (h *agents) health(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), metricsLimit)
	defer cancel()
	status, err := h.server.Status(ctx)
	if err == nil && status.Held != "" {
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprintln(w, "held: "+status.Held)
		return
	}
	if err != nil {
		respond(w, h.log, nil, err)
		return
	}
	if status.Stopped != "" { // by whom and why is not for strangers
		fmt.Fprintln(w, "ok; everything is stopped")
		return
	}
	fmt.Fprintln(w, "ok")
}

// remote is the peer's address as the audit records it.
func remote(r *http.Request) net.Addr { return textAddr(r.RemoteAddr) }

type textAddr string

func (textAddr) Network() string  { return "tcp" }
func (a textAddr) String() string { return string(a) }

// readJSON decodes one strict JSON value, or answers 400 and returns false.
func readJSON(w http.ResponseWriter, r *http.Request, v any) bool {
	data, err := io.ReadAll(http.MaxBytesReader(w, r.Body, wire.MaxMessage))
	if err == nil {
		err = wire.Decode(data, v)
	}
	if err != nil {
		writeJSON(w, http.StatusBadRequest, api.Error{Error: "cannot read request: " + err.Error()})
		return false
	}
	return true
}

// respond writes v, or the error: a refusal with its hint, anything else
// without its details, which go to the log.
func respond(w http.ResponseWriter, log *slog.Logger, v any, err error) {
	if err == nil {
		writeJSON(w, http.StatusOK, v)
		return
	}
	if refused, ok := errors.AsType[*server.RefusedError](err); ok {
		writeJSON(w, http.StatusForbidden, api.Error{Error: refused.Reason, Hint: refused.Hint, Partial: refused.Partial})
		return
	}
	if errors.Is(err, store.ErrDeposed) {
		writeJSON(w, http.StatusBadGateway, api.Error{Error: "it was not carried out: " + store.ErrDeposed.Error(), Hint: "give it again, if it is still wanted"})
		return
	}
	if errors.Is(err, store.ErrNotFound) {
		writeJSON(w, http.StatusNotFound, api.Error{Error: "not found"})
		return
	}
	log.Error("request failed", "err", err)
	writeJSON(w, http.StatusInternalServerError, api.Error{Error: "the server could not do it: " + first(err.Error())})
}

// first is the first line of an error text.
func first(s string) string {
	line, _, _ := strings.Cut(s, "\n")
	return line
}

func writeJSON(w http.ResponseWriter, status int, v any) {
	var b bytes.Buffer
	if err := json.NewEncoder(&b).Encode(v); err != nil {
		http.Error(w, `{"error":"cannot encode the answer"}`, http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(b.Bytes()) // the peer may be gone: nobody is left to tell
}
