package main

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// The host installs its update at 09:00 on Tuesday, and soaks for an hour.
const oneWatchedHost = `join web 1 service=web
apply {name: weekly, target: {packages: security}, schedule: "Tue 09:00", waves: [{size: 100%, soak: 1h}], checks: [{unit: web.service}]}
publish nginx 1.1
`

const inSoak = "until 2025-11-04T09:30\n"

// firstSymptom plays a script, and returns the first symptom that a host reports after it, and how much later.
func firstSymptom(t *testing.T, script string) (symptom verdict.Symptom, after time.Duration, found bool) {
	t.Helper()
	w, err := newWorld(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := w.close(); err != nil {
			t.Error(err)
		}
	}()
	r := newRunner(w, io.Discard)
	if err := r.play(t.Context(), strings.NewReader(oneWatchedHost+script)); err != nil {
		t.Fatal(err)
	}
	began := w.now()
	w.tamper = func(_ *host, r *wire.Report) {
		switch {
		case found:
		case len(r.Troubles) > 0:
			symptom, after, found = r.Troubles[0].Symptom, w.now().Sub(began), true
		case r.Phase == wire.PhaseFailed && len(r.UpdateResult.LeftOut) > 0:
			symptom, after, found = r.UpdateResult.LeftOut[0].Evidence.Symptom, w.now().Sub(began), true
		}
	}
	if err := w.waitUntil(t.Context(), began.Add(20*time.Minute)); err != nil {
		t.Fatal(err)
	}
	return symptom, after, found
}

func TestAgentsReportASymptomAfterTwoLooks(t *testing.T) {
	t.Parallel()
	for script, want := range map[string]verdict.Symptom{
		inSoak + "outage * 5m":                       {Code: verdict.PolicyCheck},
		inSoak + "flag * service-down":               {Code: verdict.PolicyCheck},
		inSoak + "service-fails * 5m":                {Code: verdict.UnitFailed, Unit: "web.service"},
		inSoak + "service-stops * 5m":                {Code: verdict.UnitStopped, Unit: "web.service"},
		inSoak + "damages nginx 1.1 * 1m":            {Code: verdict.UnitFailed, Unit: "nginx.service"},
		"flag * released\n" + inSoak + "outage * 5m": {},
	} {
		got, after, found := firstSymptom(t, script)
		if !found || got != want || after < 30*time.Second || after > 62*time.Second {
			t.Errorf("%q: reported %+v (%t) after %s, want %+v after 30 to 60 seconds", script, got, found, after, want)
		}
	}
}

func TestAgentsWatchAfterTheSoakAndABoot(t *testing.T) {
	t.Parallel()
	got, after, found := firstSymptom(t, "until 2025-11-04T12:00\nshutdown * 5m\nuntil 2025-11-04T15:00\nservice-fails * 10m")
	if !found || got.Unit != "web.service" || after < 30*time.Second || after > 152*time.Second {
		t.Errorf("reported %+v (%t) after %s, want web.service after 30 to 150 seconds", got, found, after)
	}
}

func TestAgentsMissWhatRealOnesCannotSee(t *testing.T) {
	t.Parallel()
	for _, script := range []string{
		inSoak + "outage * 20s",
		"flag * released\nbad nginx 1.1 * 2h\nuntil 2025-11-04T10:50",
		"bad nginx 1.1 * 20d\nuntil 2025-11-24T08:50",
	} {
		if got, after, found := firstSymptom(t, script); found {
			t.Errorf("%q: reported %+v after %s", script, got, after)
		}
	}
}
