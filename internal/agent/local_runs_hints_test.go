package agent_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/alone"
	"github.com/afloat-project/afloat/internal/agent/hints"
	"github.com/afloat-project/afloat/internal/base/servicelog"
	"github.com/afloat-project/afloat/internal/host/logs"
	"github.com/afloat-project/afloat/internal/model/signals"
	"github.com/afloat-project/afloat/internal/model/software"
)

// loggingHost is a loneHost whose web.service has an access log and an error log. Each request moves its clock on.
type loggingHost struct {
	*loneHost
	dir     string
	seconds atomic.Int64
}

type loggingChecks struct {
	loneChecks
	h *loggingHost
}

func (c loggingChecks) LogReader() logs.Reader {
	return logs.Reader{Now: c.h.now, Run: func(context.Context, ...string) (string, bool, error) { return "", false, nil }}
}

func (c loggingChecks) Logs() ([]logs.Source, error) {
	return []logs.Source{
		{Unit: "web.service", Log: software.Log{Format: software.NginxAccess, File: filepath.Join(c.h.dir, "access"), Layout: `$msec "$request" $status`}},
		{Unit: "web.service", Log: software.Log{Format: software.SiteErrors, File: filepath.Join(c.h.dir, "error")}},
		{Unit: "web.service", Log: software.Log{Format: software.NginxAccess, File: "/odd.log"}},
	}, nil
}

func newLoggingHost(t *testing.T) *loggingHost {
	h := &loggingHost{loneHost: newLoneHost(t, tool2, web2), dir: t.TempDir()}
	h.also(func(o *agent.Options) {
		o.Checks = loggingChecks{loneChecks{packageChecks{h.Checks, h.packageHost}}, h}
	})
	h.requests("/cart", 200, 200)
	h.requests("/broken", 500)
	return h
}

func (h *loggingHost) now() time.Time { return time.Unix(1_800_000_000+h.seconds.Load(), 0) }

func (h *loggingHost) log(name, line string) {
	f, err := os.OpenFile(filepath.Join(h.dir, name), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	must(h.t, err)
	defer f.Close()
	_, err = fmt.Fprintln(f, line)
	must(h.t, err)
}

func (h *loggingHost) requests(path string, statuses ...int) {
	for _, status := range statuses {
		h.seconds.Add(10)
		h.log("access", fmt.Sprintf(`%d "GET %s?token=secret HTTP/1.1" %d`, h.now().Unix(), path, status))
	}
	h.seconds.Add(10)
}

// withHint returns a host whose update has broken a path, and the later run that has found it.
func withHint(t *testing.T) (*loggingHost, *alone.Run) {
	h := newLoggingHost(t)
	if run := h.ends(h.update, alone.Done, ""); len(run.Hints) > 0 || !strings.Contains(run.Details(), "/odd.log: its format is unknown") {
		t.Fatalf("the first run:\n%s", run.Details())
	}
	h.requests("/cart", 500, 500, 502)
	h.requests("/broken", 500, 500, 500)
	h.log("error", `[error] no cart, client: 192.0.2.1, request: "GET /cart?token=secret"`)
	return h, h.ends(h.update, alone.Unchanged, "nothing to install; 1 hint of a regression")
}

func TestAloneNamesAHint(t *testing.T) {
	h, run := withHint(t)
	text := run.Details() + run.NextSteps()
	for _, want := range []string{"GET /cart (web.service): 3 requests failed (status 502) and none passed; 2 passed before\n",
		"new error: [error] no cart\n", "afloat-agent undo web\n", "afloat-agent undo tool\n"} {
		if !strings.Contains(text, want) {
			t.Errorf("the result lacks %q:\n%s", want, text)
		}
	}
	if state := h.isAtRest(); !run.NewHint || len(state.Hints) != 1 || h.installed["web"] != "2" {
		t.Errorf("new: %v, state: %+v, installed: %v", run.NewHint, state.Hints, h.installed)
	}

	ledger, err := hints.Load(h.folder.State)
	must(t, err)
	sent, withheld := ledger.ForServer(t.Context()), ledger.ForServer(servicelog.Withhold(t.Context(), slog.New(slog.DiscardHandler)))
	if strings.Contains(fmt.Sprintf("%#v", sent), "secret") || strings.Contains(fmt.Sprintf("%#v", withheld), "cart") || len(withheld) != 1 {
		t.Errorf("the server gets %#v, and without logs %#v", sent, withheld)
	}

	h.publish(pkg("tool", "3"))
	if run = h.ends(h.update, alone.Done, ""); len(run.Hints) != 1 || run.NewHint || strings.Contains(run.Hints[0].Suspected(), "tool=3") {
		t.Errorf("after a later update: new: %v, %#v", run.NewHint, run.Hints)
	}
}

func TestAHintEnds(t *testing.T) {
	for name, end := range map[string]func(h *loggingHost) *alone.Run{
		"the path works": func(h *loggingHost) *alone.Run {
			h.requests("/cart", 200, 500, 500, 500)
			return h.ends(h.update, alone.Unchanged, "")
		},
		"a suspect is undone": func(h *loggingHost) *alone.Run {
			h.restarted = false // time has passed
			return h.ends(h.undo("tool"), alone.Done, "")
		},
		"it is turned off": func(h *loggingHost) *alone.Run {
			h.also(func(o *agent.Options) { o.SkipSignals = signals.Skip{"requests"} })
			return h.ends(h.update, alone.Unchanged, "")
		},
	} {
		t.Run(name, func(t *testing.T) {
			h, _ := withHint(t)
			if run := end(h); len(run.Hints) > 0 {
				t.Errorf("hints: %v", run.Hints)
			}
		})
	}
}

func TestErrorsDuringAnUpdateAreNoHint(t *testing.T) {
	h := newLoggingHost(t)
	h.onProgress = func(line string) {
		if strings.HasPrefix(line, "restarting") {
			h.requests("/cart", 502, 502, 502, 502)
		}
	}
	h.ends(h.update, alone.Done, "")
	if run := h.ends(h.update, alone.Unchanged, ""); len(run.Hints) > 0 || h.seconds.Load() < 100 {
		t.Errorf("after %d s of requests: %v", h.seconds.Load(), run.Hints)
	}
}
