package drain

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/base/syntax"
	"github.com/afloat-project/afloat/internal/host/drain/healthurl"
)

func TestHealthURLConfig(t *testing.T) {
	got, err := parseConfig("", []byte(`health_url: {check: "https://localhost/up", interval: 10s, pollers: [10.0.0.7, "fd00::/8"]}`))
	want := &HealthURL{Ports: []uint16{443}, Interval: 10 * time.Second, Unhealthy: 3, Healthy: 5, Settings: healthurl.Settings{
		Check: "https://localhost/up", Pollers: []netip.Prefix{netip.MustParsePrefix("10.0.0.7/32"), netip.MustParsePrefix("fd00::/8")}}}
	if err != nil || !reflect.DeepEqual(got.HealthURL, want) {
		t.Errorf("got %+v, %v; want %+v", got.HealthURL, err, want)
	}
	const valid = `check: "tcp://127.0.0.1:1", interval: 1s, `
	for _, fields := range []string{
		`interval: 1s`, `check: "http://localhost"`, `interval: 1s, check: "tcp://localhost"`, `interval: 1s, check: "http://shop.invalid"`,
		`interval: 1s, check: "http://a:b@localhost"`, `interval: 1s, check: /healthz`,
		valid + `ports: [65536]`, valid + `healthy_threshold: 0`, valid + `pollers: [balancer]`, valid + `port: 1`,
	} {
		_, err := parseConfig("", []byte("health_url: {"+fields+"}"))
		if _, placed := errors.AsType[*syntax.Error](err); !placed {
			t.Errorf("%s: got %v, want an error with a place", fields, err)
		}
	}
}

func TestSeenByPollers(t *testing.T) {
	const s = time.Second
	h := &HealthURL{Interval: 10 * s}
	done := healthurl.Poller{Polls: 3}
	for name, c := range map[string]struct {
		answer  healthurl.Answer
		since   time.Duration
		pollers []healthurl.Poller
		want    error
	}{
		"all have seen it":             {healthurl.Drained, 20 * s, []healthurl.Poller{done, done}, nil},
		"nobody polls":                 {"", 0, nil, errNoPoller},
		"nobody polls any more":        {healthurl.Drained, time.Hour, []healthurl.Poller{{Polls: 3, Idle: 31 * s}}, errNoPoller},
		"one has not acted yet":        {healthurl.Drained, time.Hour, []healthurl.Poller{done, {Polls: 2}}, errNotSeen},
		"one has gone":                 {healthurl.Drained, time.Hour, []healthurl.Poller{done, {Idle: 31 * s}}, nil},
		"one is slower than stated":    {healthurl.Drained, time.Hour, []healthurl.Poller{done, {Idle: 31 * s, Gap: 60 * s}}, errNotSeen},
		"several may share an address": {healthurl.Drained, 19 * s, []healthurl.Poller{{Polls: 9}}, errNotSeen},
		"they saw another answer":      {healthurl.Healthy, time.Hour, []healthurl.Poller{done}, errNotSeen},
	} {
		if got := h.seen(healthurl.Status{Answer: c.answer, For: c.since, Pollers: c.pollers}, healthurl.Drained, 2); !errors.Is(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

// polledHost has an application and a responder. The test is its load balancer.
type polledHost struct {
	*testing.T
	config             Config
	state, marker, url string
	control            healthurl.Client
	app                *httptest.Server
	sick               atomic.Bool
}

func newPolledHost(t *testing.T) *polledHost {
	h, dir := &polledHost{T: t, state: t.TempDir()}, t.TempDir()
	h.app = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if h.sick.Load() {
			w.WriteHeader(http.StatusInternalServerError)
		}
	}))
	t.Cleanup(h.app.Close)
	var err error
	h.config, err = parseConfig("", []byte(`health_url: {check: "`+h.app.URL+`", interval: 1h, pollers: [127.0.0.1]}`))
	h.is(err, nil)
	url := h.config.HealthURL
	url.Healthy, url.Unhealthy = 0, 0 // one poll decides, and no time has to pass
	public, err := net.Listen("tcp", "127.0.0.1:0")
	h.is(err, nil)
	control, err := net.Listen("unix", filepath.Join(dir, "s"))
	h.is(err, nil)
	h.url, h.control, h.marker = "http://"+public.Addr().String()+"/ready", healthurl.Client(control.Addr().String()), filepath.Join(dir, healthurl.MarkerFile)
	responder := healthurl.NewResponder(dir, func() (healthurl.Settings, error) { return url.Settings, nil }, slog.New(slog.DiscardHandler))
	go responder.Serve(t.Context(), public, control)
	return h
}

// agent returns a new Rotation each time, as after a crash.
func (h *polledHost) agent() *Rotation {
	r := New(h.state, h.state)
	r.Config, r.responder = func() (Config, error) { return h.config, nil }, h.control
	return r
}

func (h *polledHost) leave() error { return h.agent().Leave(h.Context()) }
func (h *polledHost) enter() error { return h.agent().Enter(h.Context()) }
func (h *polledHost) check() error { _, err := h.agent().Check(h.Context()); return err }

func (h *polledHost) is(got, want error) {
	h.Helper()
	if !errors.Is(got, want) {
		h.Fatalf("got %v, want %v", got, want)
	}
}

func (h *polledHost) poll(want int) {
	h.Helper()
	resp, err := http.Get(h.url)
	h.is(err, nil)
	h.is(resp.Body.Close(), nil)
	if resp.StatusCode != want {
		h.Fatalf("a poll got %d, want %d", resp.StatusCode, want)
	}
}

func (h *polledHost) isOut(want, byOthers bool) {
	h.Helper()
	if out, by, err := h.agent().Where(h.Context()); err != nil || out != want || (by != "") != byOthers {
		h.Fatalf("out %t, by %q, %v; want out %t, by others %t", out, by, err, want, byOthers)
	}
}

func (h *polledHost) leaves() {
	h.Helper()
	polltest.Until(h.T, "the host is drained", func() bool { return h.leave() == nil })
}

func TestDrainByHealthURL(t *testing.T) {
	h := newPolledHost(t)
	h.poll(200)
	h.is(h.check(), nil)
	request, err := net.Dial("tcp", h.app.Listener.Addr().String())
	h.is(err, nil)
	h.is(h.leave(), errNotSeen)
	h.poll(503)
	h.is(h.leave(), errBusy)
	if err := h.leave(); !strings.Contains(fmt.Sprint(err), "from 127.0.0.1 ") {
		t.Errorf("the reason does not name the client: %v", err)
	}
	h.isOut(false, false)
	h.is(request.Close(), nil)
	h.leaves()
	h.isOut(true, false)

	h.is(os.Remove(h.marker), nil)
	h.isOut(false, false)
	h.is(h.leave(), errNotSeen)
	h.poll(503)
	h.leaves()

	h.sick.Store(true)
	h.is(h.enter(), errNotSeen)
	h.poll(503)
	h.is(h.enter(), errUnfit)
	h.isOut(true, false)
	h.sick.Store(false)
	h.poll(200)
	h.is(h.enter(), nil)
	h.isOut(false, false)
}

func TestDrainThatNobodyPolls(t *testing.T) {
	h := newPolledHost(t)
	h.config.SessionLimit = time.Nanosecond
	h.sick.Store(true)
	h.is(h.check(), errUnfit)
	h.sick.Store(false)
	h.is(h.check(), errNoPoller)
	h.is(h.leave(), errNoPoller)
	h.isOut(false, false)
	h.is(h.enter(), nil) // an abort must end
	h.poll(200)
}

func TestDrainWithoutResponder(t *testing.T) {
	h := newPolledHost(t)
	h.control += "-missing"
	h.is(h.check(), os.ErrNotExist)
	h.is(h.leave(), os.ErrNotExist)
	h.isOut(false, false)
	h.is(h.enter(), nil)
}

func TestConnectionsEndAtTheSessionLimit(t *testing.T) {
	h := newPolledHost(t)
	h.config.SessionLimit = time.Second
	scraper, err := net.Dial("tcp", h.app.Listener.Addr().String())
	h.is(err, nil)
	h.is(h.leave(), errNoPoller)
	h.poll(503)
	h.leaves()
	h.is(scraper.Close(), nil)
}

func TestAdministratorsMarkerStays(t *testing.T) {
	h := newPolledHost(t)
	h.is(os.WriteFile(h.marker, nil, 0o644), nil)
	h.isOut(false, false)
	h.poll(503)
	h.isOut(true, true)
	h.leaves()
	h.is(h.enter(), nil)
	h.poll(503)

	// The same holds for one that is created while the host returns.
	h.is(os.Remove(h.marker), nil)
	h.is(h.leave(), errNotSeen)
	h.is(h.enter(), errNotSeen)
	h.is(os.WriteFile(h.marker, nil, 0o644), nil)
	h.is(h.enter(), nil)
	h.poll(503)
}
