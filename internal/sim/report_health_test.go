package sim

import (
	"strings"
	"testing"
	"time"
)

// TestReportCountsFailedHealthChecks compares afloat's downtime with the time in which the virtual
// hosts were drained, or served with a change that had broken them.
func TestReportCountsFailedHealthChecks(t *testing.T) {
	// The history assumes that agents take a minute to notice. Two looks may take half of that.
	const noticedEarly = 30 * time.Second
	const inOneWave = "name: u\ntarget: {packages: [nginx]}\nunavailable: 20%\nwaves: [{size: 100%}]\n"
	const vendorLevel = "name: v\ntarget: {vendor: kpatch, level: 1-7}\nunavailable: 20%\n"
	const proven = weeklyPolicy + "waves: [{select: zone=z0, soak: 1m}, {size: 100%}]\n"
	for name, c := range map[string]struct{ policy, faults string }{
		"at once":      {weeklyPolicy, "bad-package"},
		"later":        {proven, "bad-package+6m?zone=z1"},
		"only update":  {inOneWave, "bad-package+6m"},
		"paused":       {proven, "bad-package+6m?zone=z1 pause@20m+1h"},
		"aborted":      {proven, "bad-package+6m?zone=z1 abort@20m"},
		"reverted":     {proven, "bad-package+6m?zone=z1 revert@22m"},
		"vendor level": {vendorLevel, "bad-package+3m"},
	} {
		t.Run(name, func(t *testing.T) {
			o := Options{Policy: c.policy, Fleet: Generated(20), doubt: true}
			for text := range strings.FieldsSeq(c.faults) {
				f, err := ParseFault(text)
				if err != nil {
					t.Fatal(err)
				}
				o.Faults = append(o.Faults, f)
			}
			o.Fleet.Groups[0].CrashesPerYear, o.Fleet.Groups[1].CrashesPerYear = 0, 0
			recorded, broke := &recording{t: t}, map[int]bool{}
			var before, drained, serving time.Duration
			var out, broken int
			o.step = func(w *world) {
				drained, serving = drained+time.Duration(out)*(w.now-before), serving+time.Duration(broken)*(w.now-before)
				before, out, broken = w.now, 0, 0
				for i := range w.hosts {
					switch h := &w.hosts[i]; {
					case h.down || h.m != nil && h.m.drained != 0:
						out++
					case h.broken(w.now) || h.vendor != nil && h.vendor.brokenAt != 0 && h.vendor.brokenAt <= w.now:
						broken, broke[i] = broken+1, true
					}
				}
				recorded.step(w)
			}
			if _, err := Run(o); err != nil {
				t.Fatal(err)
			}
			got := time.Duration(recorded.report().Total.InRotation.AfloatSeconds) * time.Second
			least, rounding := drained+serving, 5*time.Second
			most := least + time.Duration(len(broke))*noticedEarly
			t.Logf("report %s; drained %s, and %d hosts broken in rotation for %s", got, drained, len(broke), serving)
			if c.policy == vendorLevel { // the simulated agent notices that at once
				most += time.Duration(len(broke)) * noticedEarly
			}
			if got < least-rounding || got > most+rounding {
				t.Errorf("the report has %s, want %s to %s", got, least, most)
			}
		})
	}
}
