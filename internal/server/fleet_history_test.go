package server

import (
	"encoding/json"
	"os"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/backup"
)

func TestReportSurvivesRestartAndRestore(t *testing.T) {
	began := time.Now().Truncate(time.Second)
	m, dir := &machine{wall: began, up: time.Hour}, t.TempDir()
	onMachine := func(c *Config) { c.clock = m.clock("a") }
	s := start(t, dir, onMachine)
	pass := func(d time.Duration, stalled bool) {
		check(t, tell(t.Context(), s.Server, func(o *owner) {
			if m.pass(d, 0); !stalled {
				o.looked = s.clock.Now()
			}
			if err := o.turn(t.Context(), s.clock.Now()); err != nil {
				t.Error(err)
			}
		}))
	}
	report := func(q api.ReportQuery) api.FleetReport {
		r, err := s.Reports.Report(t.Context(), q)
		check(t, err)
		return r
	}

	g := s.readyToPatch(t)
	pass(10*time.Second, false)
	g.say(t, func(r *wire.Report) { r.Out = true })
	pass(20*time.Second, false)
	g.say(t, nil)
	_, err := s.Command(t.Context(), operator, state.Command{Verb: state.Start, Policy: onePolicy + "budgets: [{name: all, unavailable: 1}]\n"})
	check(t, err)
	var d wire.Desired
	polltest.Until(t, "a live patch order", func() bool { d, _ = g.orders(t); return d.Live != "" })
	pass(40*time.Second, false)
	g.say(t, func(r *wire.Report) {
		r.Phase, r.Generation, r.BootS = wire.PhaseApplied, d.Generation, 90
		r.Live = []wire.LivePatch{{Name: "afloat_test", Enabled: true, Bundle: d.Live}}
	})
	polltest.Until(t, "the server to reconcile", func() bool {
		st, _, err := s.Rollout(t.Context(), "r1")
		return err == nil && string(st.Phase) == string(rollout.PhaseComplete)
	})
	pass(30*time.Second, false)
	pass(time.Minute, true)

	q := api.ReportQuery{Since: began, Until: began.Add(160 * time.Second)}
	r := report(q)
	total, wait := r.Total, r.Total.TimeToPatch[4].Wait
	if wait == nil || wait.WorstSeconds != 70 || total.ExposedHosts != 0 || total.RebootDebt.Hosts != 1 || total.Avoided.Reboots != 1 || *total.Avoided.DowntimeSeconds != 90 ||
		total.InRotation.ObservedSeconds != 100 || total.InRotation.OtherSeconds != 20 || total.InRotation.AfloatSeconds != 0 || r.UnknownSeconds != 60 ||
		len(r.Budgets) != 1 || r.Budgets[0].Service.OtherSeconds != 20 {
		t.Fatalf("report: %s", encoded(t, r))
	}

	restored := restoreBackup(t, s)
	pass(5*time.Second, false) // only the save at the stop has these
	for _, c := range []struct {
		dir     string
		unknown int64
	}{{dir, 60 + 3600}, {restored, 60 + 5 + 2*3600}} {
		s.stop()
		m.pass(time.Hour, 0)
		s = start(t, c.dir, onMachine)
		if got := encoded(t, report(q)); got != encoded(t, r) {
			t.Errorf("the report changed:\n got %s\nwant %s", got, encoded(t, r))
		}
		if got := report(api.ReportQuery{Since: began}); got.UnknownSeconds != c.unknown || got.Total.Avoided.Reboots != 1 || got.Total.TimeToPatch[4].Patches != 1 {
			t.Errorf("want %d unknown seconds and one patch: %s", c.unknown, encoded(t, got))
		}
	}
}

func encoded(t *testing.T, r api.FleetReport) string {
	data, err := json.Marshal(r)
	check(t, err)
	return string(data)
}

// restoreBackup returns a new state directory with a backup of a running server.
func restoreBackup(t *testing.T, s *running) string {
	private, public, err := backup.KeyFiles(nil)
	check(t, err)
	to, err := backup.ParseRecipients(public)
	check(t, err)
	keys, err := backup.ParseIdentities(private)
	check(t, err)
	file, err := s.Backup(t.Context(), operator, to)
	check(t, err)
	defer file.Close()
	root, err := os.OpenRoot(t.TempDir())
	check(t, err)
	defer root.Close()
	check(t, backup.Restore(file, keys, root))
	return root.Name()
}
