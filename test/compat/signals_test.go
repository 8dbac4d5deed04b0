package compat

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/agent/client"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/signals"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const lastWithoutSignals = "e6623aac"

// TestReportWithSignals sends the symptoms of signals, a hint and what was seen to a server, and reads them with both CLIs.
// Today's server is the control: it shows the hint that the released one ignores.
func TestReportWithSignals(t *testing.T) {
	if !full() {
		t.Skip("builds an earlier release: make compat runs it")
	}
	for name, wantHints := range map[string]int{lastWithoutSignals: 0, "today": 1} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, programsOf(t, name))
			w.serve()
			sent := w.reportSignals()
			var got api.Report
			w.until("the report", func() bool {
				hosts := decode[[]api.Host](t, w.json("hosts"))
				if len(hosts) == 1 && hosts[0].Report != nil {
					got = *hosts[0].Report
				}
				return got.Boot != ""
			})
			if len(got.Troubles) != len(sent.Troubles) || len(got.Hints) != wantHints {
				t.Fatalf("the server has %+v and %+v", got.Troubles, got.Hints)
			}
			for _, cli := range []string{lastWithoutSignals, "today"} {
				out, err := w.command(programsOf(t, cli), "afloat", "host", "explain", "h1", "-o", "json").CombinedOutput()
				for _, x := range sent.Troubles {
					if err != nil || !strings.Contains(string(out), string(x.Symptom.Code)) {
						t.Errorf("the CLI of %s does not show %s: %v\n%s", cli, x.Symptom.Code, err, out)
					}
				}
				if out, err = w.command(programsOf(t, cli), "afloat", "host", "explain", "h1").CombinedOutput(); err != nil {
					t.Errorf("the CLI of %s: %v\n%s", cli, err, out)
				}
			}
		})
	}
}

// reportSignals joins the host h1, and reports for it until the test ends.
func (w *world) reportSignals() wire.Report {
	token := decode[api.CreatedToken](w.t, w.json("token", "create", "--mode", "act"))
	state, nothing := w.t.TempDir(), func() error { return nil }
	id, err := client.Enrolment{State: state, Server: token.Server, Token: token.Token, Name: "h1"}.Join(w.t.Context(), nothing, nothing)
	check(w.t, err)
	link, err := client.New(client.Options{State: state, Orders: time.Minute, Beat: time.Minute, Ack: 5 * time.Second, Log: slog.New(slog.DiscardHandler),
		Uptime: func() (time.Duration, error) { return time.Hour, nil }}, id)
	check(w.t, err)
	ctx, cancel := context.WithCancel(w.t.Context())
	var running sync.WaitGroup
	running.Go(func() { link.Run(ctx) })
	w.t.Cleanup(func() { cancel(); running.Wait() })

	site, suspects := signals.Subject{Kind: signals.Answer, Unit: "nginx.service", Name: "http://localhost/"}, []packages.Package{{Name: "php", Arch: "all", Version: "2"}}
	r := wire.Report{Version: wire.Version, Host: id.Host, Name: "h1", Boot: "boot", Phase: wire.PhaseIdle, Mode: fleet.ModeAct,
		Seen:  wire.SeenOf("n", signals.Seen{Working: []signals.Subject{site}, Unchecked: []string{"worker.service"}}, false),
		Hints: []signals.Hint{{Subject: signals.Subject{Kind: signals.Requests, Name: "GET /cart"}, Nonce: "n", Suspects: suspects}}}
	for _, code := range []verdict.Code{verdict.AnswerFails, verdict.SiteFails, verdict.LoginFails, verdict.WorkloadDown} {
		r.Troubles = append(r.Troubles, wire.Trouble{Nonce: "n", Symptom: verdict.Symptom{Code: code}, Suspects: suspects})
	}
	link.Report(r, r)
	return r
}
