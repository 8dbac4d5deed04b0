package agent_test

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/edge"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

// testServer is the least that an agent can be enrolled with and led by: the
// real CA, tokens, JWTs and NATS server, and orders that the test sets.
type testServer struct {
	t        *testing.T
	identity *enrol.Identity
	nc       *nats.Conn
	url      string

	deaf    atomic.Bool // it answers nobody
	slow    atomic.Bool // it answers requests for orders late
	mu      sync.Mutex  // guards what follows
	tokens  map[string]enrol.Token
	hosts   map[fleet.HostID]enrol.Registration
	desired map[fleet.HostID]wire.Signed
	permits map[fleet.HostID]wire.Signed
	lists   []bundle.Digest // of withdrawals, for every host
	bundles map[bundle.Digest][]byte
	reports map[fleet.HostID][]wire.Report
	marks   map[fleet.HostID]int // where the next wait starts, see mark
	beats   int
	monitor *wire.Signed
	set     *packages.Set
	updates bool                                // ask for the list
	shown   map[fleet.HostID]wire.OrdersRequest // with the last request for orders
	changed chan struct{}
}

func startServer(t *testing.T) *testServer {
	t.Helper()
	root, err := os.OpenRoot(t.TempDir())
	must(t, err)
	identity, err := enrol.Load(root)
	must(t, err)
	must(t, root.Close())
	s := &testServer{
		t: t, identity: identity, tokens: map[string]enrol.Token{}, hosts: map[fleet.HostID]enrol.Registration{},
		desired: map[fleet.HostID]wire.Signed{}, permits: map[fleet.HostID]wire.Signed{},
		bundles: map[bundle.Digest][]byte{}, reports: map[fleet.HostID][]wire.Report{}, changed: make(chan struct{}, 1),
		shown: map[fleet.HostID]wire.OrdersRequest{}, marks: map[fleet.HostID]int{},
	}
	e, err := edge.Embed(edge.EmbedConfig{
		Dir: t.TempDir(), Listen: "127.0.0.1:0", TLS: identity.CA().TLS([]string{"127.0.0.1"}), Identity: identity, Log: slog.New(slog.DiscardHandler),
	})
	must(t, err)
	t.Cleanup(e.Close)
	s.nc, err = e.ConnectFleet()
	must(t, err)
	t.Cleanup(s.nc.Close)
	s.subscribe()
	addr, err := e.Accept()
	must(t, err)
	desk := enrol.NewDesk(identity, s, enrol.NewUses(nil), func(enrol.Registration) []string { return []string{"tls://" + addr.String()} })
	web := httptest.NewUnstartedServer(s.handler(desk))
	web.Listener = tls.NewListener(web.Listener, identity.CA().TLS([]string{"127.0.0.1"}))
	web.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, 0)
	web.Start()
	t.Cleanup(web.Close)
	s.url = "https://" + web.Listener.Addr().String()
	return s
}

func (s *testServer) subscribe() {
	for subject, handle := range map[string]func(fleet.HostID, *nats.Msg){
		wire.AllReports: s.onReport, wire.AllRequests: s.onOrders,
		wire.AllBeats: func(fleet.HostID, *nats.Msg) { s.locked(func() { s.beats++ }) },
	} {
		_, err := s.nc.Subscribe(subject, func(m *nats.Msg) {
			if s.deaf.Load() {
				return
			}
			id, err := wire.SubjectHost(m.Subject)
			if err != nil {
				s.t.Error(err)
				return
			}
			handle(id, m)
		})
		must(s.t, err)
	}
}

func (s *testServer) locked(f func()) {
	s.mu.Lock()
	f()
	s.mu.Unlock()
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

func (s *testServer) onReport(id fleet.HostID, m *nats.Msg) {
	r, err := wire.DecodeReport(m.Data)
	if err != nil {
		s.t.Error(err)
		return
	}
	s.locked(func() { s.reports[id] = append(s.reports[id], r) })
	if err := acknowledge(m, nil); err != nil && !errors.Is(err, nats.ErrConnectionClosed) { // else the test is over
		s.t.Error(err)
	}
}

func acknowledge(m *nats.Msg, data []byte) error {
	return m.RespondMsg(&nats.Msg{Header: nats.Header{wire.HeaderProtocol: {"2"}}, Data: data})
}

func (s *testServer) onOrders(id fleet.HostID, m *nats.Msg) {
	if s.slow.Load() {
		time.Sleep(100 * time.Millisecond)
	}
	var o wire.Orders
	var q wire.OrdersRequest
	if len(m.Data) > 0 {
		if err := wire.Decode(m.Data, &q); err != nil {
			s.t.Error(err)
		}
	}
	have := false
	s.locked(func() {
		s.shown[id] = q
		o.Desired, have = s.desired[id]
		o.Lists, o.Packages, o.Updates, o.Monitor = s.lists, s.set, s.updates, s.monitor
		if p, ok := s.permits[id]; ok {
			o.Permit = &p
		}
	})
	if !have {
		return
	}
	data, err := json.Marshal(o)
	if err == nil {
		err = acknowledge(m, data)
	}
	if err != nil && !errors.Is(err, nats.ErrConnectionClosed) { // else the test is over
		s.t.Error(err)
	}
}

func (s *testServer) handler(desk *enrol.Desk) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST "+wire.PathJoin, func(w http.ResponseWriter, r *http.Request) {
		answer(w, r, func(req wire.JoinRequest) (any, error) {
			reply, reg, err := desk.Join(r.Context(), req, time.Now())
			s.locked(func() { s.hosts[reg.Host] = reg })
			return reply, err
		})
	})
	mux.HandleFunc("GET "+wire.PathNonce, func(w http.ResponseWriter, _ *http.Request) {
		reply(w, desk.Nonce(time.Now()), nil)
	})
	mux.HandleFunc("POST "+wire.PathRenew, func(w http.ResponseWriter, r *http.Request) {
		answer(w, r, func(req wire.RenewRequest) (any, error) { return desk.Renew(r.Context(), req, time.Now()) })
	})
	mux.HandleFunc("GET "+wire.PathBundle+"{digest}", func(w http.ResponseWriter, r *http.Request) {
		var file []byte
		s.locked(func() { file = s.bundles[bundle.Digest(r.PathValue("digest"))] })
		if file == nil {
			http.NotFound(w, r)
			return
		}
		_, _ = w.Write(file)
	})
	return mux
}

func answer[Q any](w http.ResponseWriter, r *http.Request, f func(Q) (any, error)) {
	var q Q
	if err := json.NewDecoder(r.Body).Decode(&q); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	v, err := f(q)
	reply(w, v, err)
}

func reply(w http.ResponseWriter, v any, err error) {
	if err != nil {
		http.Error(w, err.Error(), http.StatusForbidden)
		return
	}
	_ = json.NewEncoder(w).Encode(v)
}

// Registry of enrol.

func (s *testServer) Token(_ context.Context, id string) (t enrol.Token, err error) {
	s.locked(func() {
		var ok bool
		if t, ok = s.tokens[id]; !ok {
			err = enrol.ErrNotFound
		}
	})
	return t, err
}

func (s *testServer) AddHost(_ context.Context, r enrol.Registration) (enrol.Registration, error) {
	s.locked(func() { s.hosts[r.Host] = r })
	return r, nil
}

func (s *testServer) Host(_ context.Context, id fleet.HostID) (r enrol.Registration, err error) {
	s.locked(func() {
		var ok bool
		if r, ok = s.hosts[id]; !ok {
			err = enrol.ErrNotFound
		}
	})
	return r, err
}

func (s *testServer) token() string {
	w, t, err := enrol.NewToken(s.identity.CA().Hash(), enrol.TokenOptions{Mode: fleet.ModeAct}, time.Now())
	must(s.t, err)
	s.locked(func() { s.tokens[t.ID] = t })
	return w.String()
}

// order sets what a host should be and nudges it.
func (s *testServer) order(d wire.Desired) {
	s.t.Helper()
	d.Version = wire.Version
	signed, err := wire.Sign(s.identity.OrdersKey(), wire.ContextDesired, d)
	must(s.t, err)
	s.send(d.Host, signed)
}

func (s *testServer) send(id fleet.HostID, signed wire.Signed) {
	s.mark(id)
	s.locked(func() { s.desired[id] = signed })
	s.nudge(id)
}

func (s *testServer) nudge(id fleet.HostID) { must(s.t, s.nc.Publish(wire.NudgeSubject(id), nil)) }

func (s *testServer) permit(id fleet.HostID, p wire.Permit) {
	s.t.Helper()
	p.Version = wire.Version
	signed, err := wire.Sign(s.identity.OrdersKey(), wire.ContextPermit, p)
	must(s.t, err)
	s.locked(func() { s.permits[id] = signed })
	s.nudge(id)
}

// publish makes a bundle available and returns its digest.
func (s *testServer) publish(file []byte) bundle.Digest {
	d := bundle.DigestOf(file)
	s.locked(func() { s.bundles[d] = file })
	return d
}

// mark makes the next wait start at the host's current report. A passing state, such as a refusal
// before its acknowledgement, is then found however late that wait begins.
func (s *testServer) mark(id fleet.HostID) {
	s.locked(func() { s.marks[id] = max(0, len(s.reports[id])-1) })
}

// wait returns the first report of a host for which ok holds. It starts at the mark of the last
// order or start of the agent, if no wait has used that, and otherwise at the current report.
func (s *testServer) wait(id fleet.HostID, what string, ok func(wire.Report) bool) wire.Report {
	s.t.Helper()
	var reports []wire.Report
	from, found := -1, -1
	s.locked(func() {
		if mark, ok := s.marks[id]; ok {
			from = mark
		}
		delete(s.marks, id)
	})
	if !polltest.Eventually(func() bool {
		s.locked(func() { reports = slices.Clip(s.reports[id]) }) // the list only grows
		if from < 0 {
			from = max(0, len(reports)-1)
		}
		found = slices.IndexFunc(reports[from:], ok)
		return found >= 0
	}) {
		last, _ := json.MarshalIndent(reports[max(0, len(reports)-1):], "", " ")
		s.t.Fatalf("no report with %s; the last is %s", what, last)
	}
	return reports[from+found]
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// publisher is a key pair whose public half is in a file.
type publisher struct {
	key  ed25519.PrivateKey
	path string
}

func newPublisher(t *testing.T) publisher {
	t.Helper()
	_, key, err := ed25519.GenerateKey(nil)
	must(t, err)
	_, public, err := bundle.EncodeKeys(key)
	must(t, err)
	p := publisher{key: key, path: filepath.Join(t.TempDir(), "publisher.pub")}
	must(t, os.WriteFile(p.path, public, 0o644))
	return p
}

func isRefused(err error) bool {
	return err != nil && (strings.Contains(err.Error(), "403") || errors.Is(err, net.ErrClosed))
}
