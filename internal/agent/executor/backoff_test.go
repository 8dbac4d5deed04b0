package executor

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestPreparationIsCollectedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const takes = 600 * time.Millisecond
		h, result, start := New(Options{}, nil), make(chan converge.Ready, 1), time.Now()
		h.hands.preparing = result
		time.AfterFunc(takes, func() { result <- converge.Ready{} })
		for a := (converge.Action{Kind: converge.Prepare, After: time.Second}); h.hands.preparing != nil; time.Sleep(h.Backoff(a)) {
			h.prepare(t.Context(), a)
		}
		if took := time.Since(start); took != takes {
			t.Errorf("a preparation of %s was collected after %s", takes, took)
		}
	})
}

func TestDrainedHostPollsQuicklyAtFirst(t *testing.T) {
	for _, kind := range []converge.Kind{converge.Leave, converge.Probe, converge.Enter} {
		synctest.Test(t, func(t *testing.T) {
			h, a := New(Options{}, nil), converge.Action{Kind: kind, After: time.Second}
			h.hands.polling, h.hands.seen.out = polling{kind, time.Now()}, kind != converge.Leave
			first := h.Backoff(a)
			time.Sleep(time.Minute)
			if later := h.Backoff(a); first <= 0 || first > a.After/10 || later != a.After {
				t.Errorf("%v waits %s at first, and %s after a minute", kind, first, later)
			}
		})
	}
}

func TestLastCheckComesWhenSettlingEnds(t *testing.T) {
	h, a := New(Options{}, nil), converge.Action{Kind: converge.Probe, After: 400 * time.Millisecond}
	h.Journal.State.Update = &converge.Update{Step: converge.StepVerify}
	for left, want := range map[time.Duration]time.Duration{9 * time.Second: time.Second, 30 * time.Millisecond: 30 * time.Millisecond, 0: a.After} {
		h.hands.updating.round.Left = left
		if got := h.Backoff(a); got != want {
			t.Errorf("with %s left to settle, the next check is in %s, want %s", left, got, want)
		}
	}
}

func TestHealthChecksOfALivePatchAreCollectedAtOnce(t *testing.T) {
	h := New(Options{}, nil)
	h.hands.trials.running = make(chan trial)
	for phase, want := range map[wire.Phase]time.Duration{wire.PhaseApplying: time.Millisecond, "": time.Second} {
		if got := h.Backoff(converge.Action{Kind: converge.Trial, Phase: phase, After: time.Second}); got != want {
			t.Errorf("in phase %q the agent sleeps for %s, want %s", phase, got, want)
		}
	}
}
