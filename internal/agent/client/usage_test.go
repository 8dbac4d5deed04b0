package client

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestMeterReadsOnlyWhileTheServerAsks(t *testing.T) {
	const s = time.Second
	reads := 0
	m := meter{read: func(uptime time.Duration) *wire.Usage {
		reads++
		return &wire.Usage{Uptime: uptime}
	}}
	for _, step := range []struct {
		now, sends time.Duration // sends is the time of the reading that the request carries, or 0
		answer     wire.Measure
		reads      int
		wait       time.Duration
	}{
		{now: 10 * s, wait: time.Minute},
		{now: 20 * s, answer: wire.Measure{Every: 4 * s, Baseline: true}, reads: 1, wait: s / 10},
		{now: 21 * s, sends: 20 * s, answer: wire.Measure{Every: 4 * s, Baseline: true}, reads: 1, wait: 3 * s},
		{now: 22 * s, answer: wire.Measure{Every: 4 * s}, reads: 1, wait: 2 * s},
		{now: 24 * s, sends: 24 * s, answer: wire.Measure{Every: 1}, reads: 2, wait: wire.MinMeasureEvery},
		{now: 26 * s, sends: 26 * s, reads: 3, wait: time.Minute},
		{now: 86 * s, reads: 3, wait: time.Minute},
	} {
		var sent time.Duration
		if u := m.reading(step.now); u != nil {
			sent = u.Uptime
		}
		m.answered(step.answer, step.now)
		if wait := m.wait(time.Minute, step.now); sent != step.sends || reads != step.reads || wait != step.wait {
			t.Errorf("%+v: sent the reading of %s, read %d times and waits %s", step, sent, reads, wait)
		}
	}
}
