// Package healthurl serves the URL that load balancers poll, and tells the agent what they have seen.
//
// The responder runs in a unit of its own, so that the agent can stop, crash or be upgraded while
// the host stays in rotation. It passes the application's health through, and answers 503 while
// the drain marker exists. The agent sets and removes the marker through a control socket.
package healthurl

import (
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/afloat-project/afloat/internal/base/durable"
	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/ordering"
	"github.com/afloat-project/afloat/internal/base/safefile"
)

const (
	// StateDir has the marker and the last valid settings. ControlSocket is open only to root.
	StateDir      = "/var/lib/afloat-health"
	ControlSocket = "/run/afloat-health.sock"
	// MarkerFile drains the host while it exists in StateDir.
	MarkerFile = "drained"

	savedFile = "settings.json"
	// maxPollers is how many addresses are tracked. A new one replaces the one that polled longest ago.
	maxPollers = 256
)

// Settings are the part of the host's configuration that the responder needs.
type Settings struct {
	// Check is the application's own health check: an http, https or tcp URL.
	Check string `json:"check"`
	// Pollers are the networks whose polls count. If it is empty, all but loopback addresses count.
	Pollers []netip.Prefix `json:"pollers,omitempty"`
}

func (s Settings) counts(from netip.Addr) bool {
	if len(s.Pollers) == 0 {
		return !from.IsLoopback()
	}
	return slices.ContainsFunc(s.Pollers, func(p netip.Prefix) bool { return p.Contains(from) })
}

// Responder answers polls and remembers them.
type Responder struct {
	dir    string
	read   func() (Settings, error)
	log    *slog.Logger
	checks singleflight.Group // concurrent polls share one request to the application

	mu       sync.Mutex // guards all below, and changes of the marker
	settings Settings   // the last valid ones
	problem  string     // why read failed last, "" if it did not
	answer   Answer     // of the last poll that counted
	cause    string     // why that answer was Unhealthy
	since    time.Time  // of the first poll with that answer
	pollers  map[netip.Addr]*poller
}

type poller struct {
	last  time.Time
	gap   time.Duration
	polls int
}

// NewResponder returns a responder with its state in dir. It calls read for each poll. While read
// fails, the last valid settings apply, also after a restart: a typing error in the agent's
// settings must not take the host out of rotation.
func NewResponder(dir string, read func() (Settings, error), log *slog.Logger) *Responder {
	r := &Responder{dir: dir, read: read, log: log, pollers: map[netip.Addr]*poller{}}
	data, err := safefile.Bytes(filepath.Join(dir, savedFile), input.MaxSettings)
	if err == nil {
		err = json.Unmarshal(data, &r.settings)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("cannot read the saved settings", "err", err)
	}
	r.refresh()
	return r
}

// refresh returns the settings that apply now.
func (r *Responder) refresh() Settings {
	r.mu.Lock()
	defer r.mu.Unlock()
	s, err := r.read()
	if err != nil {
		if r.problem != err.Error() {
			r.log.Warn("cannot read the settings; the last valid ones apply", "err", err)
		}
		r.problem = err.Error()
		return r.settings
	}
	r.problem = ""
	if !reflect.DeepEqual(s, r.settings) {
		r.settings, r.answer = s, ""
		clear(r.pollers)
		if err := safefile.ReplaceJSON(filepath.Join(r.dir, savedFile), s, "", 0o644); err != nil {
			r.log.Warn("cannot save the settings", "err", err)
		}
	}
	return s
}

// drained reports whether the marker exists. If that is unknown, it does: the host may be about to reboot.
func (r *Responder) drained() bool {
	_, err := os.Lstat(filepath.Join(r.dir, MarkerFile))
	return !errors.Is(err, fs.ErrNotExist)
}

// public is the handler for pollers. Its answers have no detail, because anyone may ask.
func (r *Responder) public(req *http.Request) (status int, body string) {
	ready := req.URL.Path == "/ready"
	if !ready && req.URL.Path != "/live" {
		return http.StatusNotFound, "expected /ready or /live\n"
	}
	answer := r.poll(req, ready)
	// /live is for checks that replace an unhealthy machine, and a drained host is not a broken one.
	if answer == Healthy || answer == Drained && !ready {
		return http.StatusOK, string(answer) + "\n"
	}
	return http.StatusServiceUnavailable, string(answer) + "\n"
}

// poll returns the answer to a request. If routes is set, the poller sends traffic by that answer.
func (r *Responder) poll(req *http.Request, routes bool) Answer {
	s := r.refresh()
	answer, cause := Drained, ""
	if !r.drained() {
		answer = Healthy
		if _, err, _ := r.checks.Do(s.Check, func() (any, error) { return nil, CheckApplication(s.Check) }); err != nil {
			answer, cause = Unhealthy, err.Error()
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.drained() { // it may have been set during the check
		answer, cause = Drained, ""
	}
	from, err := netip.ParseAddrPort(req.RemoteAddr)
	addr := from.Addr().Unmap().WithZone("")
	if !routes || err != nil || !s.counts(addr) {
		return answer
	}
	if answer == Healthy && req.Context().Err() != nil {
		r.record(addr, Unhealthy, "the poller gave up before the application answered")
	} else {
		r.record(addr, answer, cause)
	}
	return answer
}

// record counts a poll. The caller holds mu.
func (r *Responder) record(from netip.Addr, answer Answer, cause string) {
	now := time.Now()
	if answer != r.answer {
		r.log.Info("the answer to pollers changed", "answer", answer, "cause", cause)
		r.answer, r.since = answer, now
		for _, p := range r.pollers {
			p.polls = 0
		}
	}
	r.cause = cause
	p := r.pollers[from]
	if p == nil {
		r.makeRoom()
		p = &poller{last: now}
		r.pollers[from] = p
	}
	p.last, p.gap, p.polls = now, now.Sub(p.last), p.polls+1
}

func (r *Responder) makeRoom() {
	if len(r.pollers) < maxPollers {
		return
	}
	var oldest netip.Addr
	for addr, p := range r.pollers {
		if !oldest.IsValid() || p.last.Before(r.pollers[oldest].last) {
			oldest = addr
		}
	}
	delete(r.pollers, oldest)
}

// control is the handler for the agent. PUT creates the marker and DELETE removes it. The answer is the Status.
func (r *Responder) control(req *http.Request) (status int, body string) {
	marker := filepath.Join(r.dir, MarkerFile)
	var change func() error
	switch req.Method {
	case http.MethodPut:
		change = func() error { return safefile.Replace(marker, nil, 0o644) }
	case http.MethodDelete:
		change = func() error { return errors.Join(os.RemoveAll(marker), durable.SyncDir(r.dir)) }
	}
	s, err := r.status(change)
	var data []byte
	if err == nil {
		data, err = json.Marshal(s)
	}
	if err != nil {
		return http.StatusInternalServerError, err.Error()
	}
	return http.StatusOK, string(data)
}

// status changes the marker, unless change is nil, and returns what the pollers have seen since.
func (r *Responder) status(change func() error) (Status, error) {
	r.refresh()
	r.mu.Lock()
	defer r.mu.Unlock()
	if change != nil {
		r.answer = ""
		if err := change(); err != nil {
			return Status{}, err
		}
	}
	s := Status{Marked: r.drained(), Problem: r.problem}
	if r.answer != "" && s.Marked == (r.answer == Drained) {
		s.Answer, s.Cause, s.For = r.answer, r.cause, time.Since(r.since)
	}
	for addr, p := range r.pollers {
		seen := Poller{Addr: addr, Idle: time.Since(p.last), Gap: p.gap}
		if s.Answer != "" {
			seen.Polls = p.polls
		}
		s.Pollers = append(s.Pollers, seen)
	}
	ordering.Sort(s.Pollers, func(a, b Poller) int { return a.Addr.Compare(b.Addr) })
	return s, nil
}
