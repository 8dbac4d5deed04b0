package evidence

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/model/signals"
)

var front = signals.Reading{Subject: signals.Subject{Kind: signals.Answer, Unit: "web.service", Name: "http://localhost/"}, State: signals.Works}

func frontIs(state signals.State) signals.Readings {
	r := front.With(state, "status 500")
	r.Relayed = true
	return signals.Readings{r}
}

func TestWhenASignalCounts(t *testing.T) {
	const every, warm = 5 * time.Second, 3 * time.Minute
	trial := converge.Update{Step: converge.StepVerify, Search: &converge.Search{}}
	patient, undo := trial, trial
	patient.Search, undo.Undo = &converge.Search{Patient: true}, true
	for _, c := range []struct {
		name         string
		settings     Settings
		update       converge.Update
		first, later signals.State
		stops        []Stop
		known        time.Duration
		fails, slow  bool
	}{
		{name: "errors without a drain", settings: lone, update: trial, first: signals.Fails, later: signals.Fails, known: 30 * time.Second, fails: true},
		{name: "errors while drained", settings: joined, update: trial, first: signals.Fails, later: signals.Fails, known: DefaultWithin, fails: true},
		{name: "three minutes to answer", settings: lone, update: trial, first: signals.NotReady, later: signals.Works, known: warm},
		{name: "errors after a slow start", settings: lone, update: trial, first: signals.NotReady, later: signals.Fails, known: warm + 30*time.Second, fails: true},
		{name: "never ready", settings: lone, update: trial, first: signals.NotReady, later: signals.NotReady, known: DefaultWithin, fails: true},
		{name: "a rate limit", settings: lone, update: trial, first: signals.Unknown},
		{name: "errors at every start, without the update", settings: lone, update: undo, first: signals.Fails, later: signals.Works, known: warm, slow: true},
		{name: "the same in a patient search", settings: lone, update: patient, first: signals.Fails, later: signals.Works, known: warm, slow: true},
		{name: "a short backup", settings: lone, update: trial, first: signals.Fails, later: signals.Works, stops: backup, known: warm},
		{name: "a long backup", settings: lone, update: trial, first: signals.Fails, later: signals.Fails, stops: backup, known: DefaultWithin},
	} {
		var j converge.Journal
		j.Update = &c.update
		var v Verification
		var r Result
		now := -every
		for !r.Known && now < time.Hour {
			now += every
			state := c.first
			if now >= warm {
				state = c.later
			}
			e := Examination{Now: now, Stops: c.stops, Jobs: c.stops, OtherChecksFail: func() bool { return false }}
			r, v = v.Judge(e.WithSignals(signals.Readings{front}, frontIs(state)), &j, c.settings)
		}
		if now != c.known || (r.Failed != "") != c.fails || r.WarmedUp != c.slow {
			t.Errorf("%s: got %+v after %s, want failure %t after %s", c.name, r.Probes, now, c.fails, c.known)
		}
	}
}

func TestClientsCannotKeepAServiceBusyAgainstAnUpdate(t *testing.T) {
	before, overloaded := signals.Readings{front}, frontIs(signals.NotReady)
	overloaded[0].Overloaded = true
	for name, c := range map[string]struct {
		settings    Settings
		first, last signals.Readings
		elapsed     time.Duration
		counts      bool
	}{
		"overloaded":                 {lone, overloaded, overloaded, DefaultWithin / 2, false},
		"its clients were seen once": {lone, overloaded, frontIs(signals.NotReady), DefaultWithin / 2, false},
		"it may only be starting":    {lone, overloaded, overloaded, 3 * time.Minute, true},
		"it hangs without clients":   {lone, frontIs(signals.NotReady), frontIs(signals.NotReady), DefaultWithin, true},
		"it gives errors now":        {lone, overloaded, frontIs(signals.Fails), DefaultWithin, true},
		"drained":                    {joined, overloaded, overloaded, DefaultWithin, true},
	} {
		g := Signals{}.After(before, before, c.first, time.Hour).After(before, before, c.last, time.Hour+c.elapsed)
		if got := g.WithoutOverloaded(before, c.elapsed, nil, c.settings); got.Has(front.Subject) != c.counts {
			t.Errorf("%s: %v still count", name, got)
		}
	}
}

func TestSignalsAreNotReadAtEveryRun(t *testing.T) {
	ssh := signals.Reading{Subject: signals.Subject{Kind: signals.WayIn, Name: "ssh"}, State: signals.Works}
	before, after := signals.Readings{front, ssh}, append(frontIs(signals.Fails), ssh)
	var g Signals
	requests := map[string]int{}
	for now := time.Hour; now < time.Hour+time.Minute; now += time.Second / 2 {
		due := g.Due(before, now, lone)
		for _, r := range due {
			requests[r.Name]++
		}
		g = g.After(before, due, after.Where(func(r signals.Reading) bool { return due.Has(r.Subject) }), now)
	}
	if requests[front.Name] != 12 || requests[ssh.Name] != 2 {
		t.Errorf("requests in a minute: %v, want 12 of the failing signal and 2 of the other", requests)
	}
}
