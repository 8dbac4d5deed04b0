package httpapi

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server"
)

// Register adds the routes that only the leader serves.
func Register(mux Mux, s *server.Server, log *slog.Logger) {
	h := &agents{server: s, log: log}
	mux.HandleFunc("POST "+wire.PathJoin, asked(h, s.Join))
	mux.HandleFunc("GET "+wire.PathNonce, h.nonce)
	mux.HandleFunc("POST "+wire.PathRenew, asked(h, s.Renew))
	(&fleetLock{server: s, log: log}).routes(mux)
}

// RegisterBundles adds the bundle download, which every server of a cluster serves.
func RegisterBundles(mux Mux, open func(context.Context, bundle.Digest) (*os.File, error), isGuest func(*http.Request) bool, log *slog.Logger) {
	mux.HandleFunc("GET "+wire.PathBundle+"{digest}", (&agents{log: log, bundles: open, isGuest: isGuest}).bundle)
}

// spoken is the protocol of the host that asks.
func spoken(r *http.Request) int { return wire.Speaks(r.Header.Get(wire.HeaderProtocol)) }

type agents struct {
	server  *server.Server
	log     *slog.Logger
	bundles func(context.Context, bundle.Digest) (*os.File, error)
	isGuest func(*http.Request) bool // the client identified itself in the TLS handshake
}

// asked hands what a host asks for to the server, and answers in the host's protocol.
func asked[Q, A any](h *agents, do func(context.Context, Q, net.Addr) (A, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var req Q
		if !Read(w, r, &req) {
			return
		}
		reply, err := do(r.Context(), req, remote(r))
		Respond(w, h.log, wire.For(spoken(r), reply), err)
	}
}

func (h *agents) nonce(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	Respond(w, h.log, h.server.Nonce(), nil)
}

// bundle serves a file that its name is the hash of: any cache may keep it for ever.
func (h *agents) bundle(w http.ResponseWriter, r *http.Request) {
	d := bundle.Digest(r.PathValue("digest"))
	f, err := h.bundles(r.Context(), d)
	if err != nil {
		Respond(w, h.log, nil, err)
		return
	}
	defer f.Close()
	w.Header().Set("Cache-Control", "public, max-age=31536000, immutable")
	if h.isGuest(r) { // left open, those of one batch of hosts keep out the next
		w.Header().Set("Connection", "close")
	}
	w.Header().Set("ETag", `"`+string(d)+`"`)
	w.Header().Set("Content-Type", "application/octet-stream")
	http.ServeContent(w, r, "", time.Time{}, f)
}

// remote is the peer's address as the audit records it.
func remote(r *http.Request) net.Addr { return textAddr(r.RemoteAddr) }

type textAddr string

func (textAddr) Network() string  { return "tcp" }
func (a textAddr) String() string { return string(a) }
