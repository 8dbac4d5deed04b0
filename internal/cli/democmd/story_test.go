package democmd

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/server"
)

// TestStoryEndsAlikeOnAnyDate plays the history at the edges of a day, and where the monthly policy falls on a 31st.
func TestStoryEndsAlikeOnAnyDate(t *testing.T) {
	for _, date := range []string{"2026-03-01T00:01:00Z", "2026-02-16T23:59:00Z"} {
		t.Run(date, func(t *testing.T) {
			today, err := time.Parse(time.RFC3339, date)
			check(t, err)
			d := playStory(t, troubled, today)
			s := d.server
			for name, want := range map[string]rollout.Phase{
				"batch-kernel-fixes": rollout.PhaseComplete, "kernel-fixes-4": rollout.PhaseReverted, "db-kernel": rollout.PhaseRunning, "debian-kernel": rollout.PhaseRunning,
			} {
				id, err := s.FindRollout(t.Context(), name)
				check(t, err)
				if st, _, err := s.Rollout(t.Context(), id); err != nil || st.Phase != want || (st.Hold != "") != (name == "db-kernel") {
					t.Errorf("%s is %s (hold: %q, error: %v), want %s", name, st.Phase, st.Hold, err, want)
				}
			}
			if host, err := s.Host(t.Context(), "api-40"); err != nil || host.QuarantinedSince.IsZero() {
				t.Errorf("api-40 is not quarantined: %v", err)
			}
			if report, err := s.Reports.Summary(t.Context()); err != nil || !report.Simulated {
				t.Errorf("the report does not say that the fleet is simulated (error: %v)", err)
			}
			checkExposure(t, s, today)
			checkFixes(t, s)
			checkReport(t, s)
			checkRebootsExposeNobody(t, d)
			checkResults(t, d)
		})
	}
}

func playStory(t *testing.T, of *story, today time.Time) *driver {
	dir, err := stateDir()
	check(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	clock := newVirtualClock(daysBefore(today, historyDays))
	s, err := server.OpenSimulated(t.Context(), server.Config{Dir: dir, NATSListen: loopback + ":0", Advertise: []string{loopback},
		Log: slog.New(slog.DiscardHandler)}, clock.forServer())
	check(t, err)
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		check(t, <-ended)
		s.Close()
	})
	<-s.Ready()
	d := newDriver(s, clock, of, filepath.Join(dir, "cves"))
	check(t, d.playHistory(ctx, today))
	return d
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
