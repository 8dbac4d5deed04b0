package full

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/lab"
	"github.com/afloat-project/afloat/internal/lab/guestwire"
)

// jobs carries out the strikes of a plan when hosts reach their moments.
type jobs struct {
	*noiseLab
	plan   noisePlan
	report *noiseReport
	// watches reports whether a host is in its watch now.
	watches func(*lab.Host) bool

	mu       sync.Mutex // guards the fields below
	arrivals map[moment][]*lab.Host
	begun    map[string]bool // by the strike's name
	hit      map[string]bool
	running  []*job
}

// job is a strike on a host, from its beginning to its end.
type job struct {
	strike
	host *lab.Host
	// count starts the time that it lasts, and cancel ends it early.
	count, cancel func()
	ended         chan struct{}
}

// startJobs lets the web servers announce their moments.
func (l *noiseLab) startJobs(p noisePlan, report *noiseReport, watches func(*lab.Host) bool) *jobs {
	l.Helper()
	j := &jobs{noiseLab: l, plan: p, report: report, watches: watches,
		arrivals: map[moment][]*lab.Host{}, begun: map[string]bool{}, hit: map[string]bool{}}
	mux := http.NewServeMux()
	for _, h := range l.web {
		mux.HandleFunc("/"+h.Name+"/{moment}", func(_ http.ResponseWriter, r *http.Request) { j.reach(h, moment(r.PathValue("moment"))) })
	}
	server := httptest.NewServer(mux)
	l.Cleanup(func() {
		server.Close()
		j.end()
	})
	for _, h := range l.web {
		l.script(h, fmt.Sprintf("echo %s/%s >/run/noise/url", strings.Replace(server.URL, "127.0.0.1", guestwire.Gateway, 1), h.Name))
	}
	for _, s := range p.strikes {
		if s.at == beforeRun { // no host is known to go first
			for _, h := range l.web {
				j.begin(s, h)
			}
		}
	}
	return j
}

// reach begins the strikes that are due when a host is at a moment, and returns once they have begun.
func (j *jobs) reach(h *lab.Host, at moment) {
	due := j.due(h, at)
	if len(due) > 0 && at == inWatch {
		_ = wait.Sleep(j.Context(), j.plan.delay) // watches fails once the test has ended
		if !j.watches(h) {
			j.postpone(due)
			return
		}
	}
	var all sync.WaitGroup
	for _, s := range due {
		all.Go(func() { j.begin(s, h) })
	}
	all.Wait()
}

// due claims the strikes of a moment if it is the host's turn, and starts the time of the jobs that waited for the moment.
func (j *jobs) due(h *lab.Host, at moment) (due []strike) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, r := range j.running {
		if at == lockWait && r.at == beforeRun {
			j.hit[r.name] = true
			r.count()
		}
		if at == dpkgEnded && r.host == h && r.at != beforeRun {
			r.count()
		}
	}
	if !slices.Contains(j.arrivals[at], h) {
		j.arrivals[at] = append(j.arrivals[at], h)
	}
	if slices.Index(j.arrivals[at], h) < j.plan.turn {
		return nil
	}
	for _, s := range j.plan.strikes {
		if s.at == at && !j.begun[s.name] {
			j.begun[s.name] = true
			due = append(due, s)
		}
	}
	return due
}

// postpone leaves strikes to the next host that reaches their moment.
func (j *jobs) postpone(strikes []strike) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, s := range strikes {
		j.begun[s.name] = false
	}
}

// begin runs the start of a strike, and leaves its end to a goroutine.
func (j *jobs) begin(s strike, h *lab.Host) {
	target := h
	if s.remote {
		target = j.database
	}
	_, err := target.Script(j.Context(), s.begin)
	if err == nil && s.felt != "" {
		_, err = h.Script(j.Context(), s.felt)
	}
	j.report.note("%s begins on %s at %s (error: %v)", s.name, h.Name, s.at, err)

	ctx, cancel := context.WithCancel(j.Context())
	r := &job{strike: s, host: h, cancel: cancel, ended: make(chan struct{})}
	r.count = sync.OnceFunc(func() { time.AfterFunc(s.lasts, cancel) })
	if s.at == inWatch || s.at == inHook {
		r.count()
	}
	j.mu.Lock()
	j.running = append(j.running, r)
	j.hit[s.name] = err == nil && s.at != beforeRun
	j.mu.Unlock()
	go func() {
		defer close(r.ended)
		<-ctx.Done()
		j.finish(s, target)
	}()
}

// finish ends a strike, also after a failure of the test, because the lab's next run needs that.
func (j *jobs) finish(s strike, target *lab.Host) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	if s.untouched != "" {
		if _, err := target.Script(ctx, s.untouched); err != nil {
			j.report.fault(startedStopped, "%s on %s was started during %s: %v", s.subject, target.Name, s.name, err)
		}
	}
	if s.end != "" {
		_, err := target.Script(ctx, s.end)
		j.report.note("%s ends on %s (error: %v)", s.name, target.Name, err)
	}
}

// end ends the jobs that still run.
func (j *jobs) end() {
	j.mu.Lock()
	running := j.running
	j.running = nil
	j.mu.Unlock()
	for _, r := range running {
		r.cancel()
		<-r.ended
	}
}

// missed returns the strikes that have hit neither an installation nor a watch.
func (j *jobs) missed() (names []string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, s := range j.plan.strikes {
		if !j.hit[s.name] {
			names = append(names, s.name)
		}
	}
	return names
}
