package demo

import (
	"cmp"
	"time"

	"github.com/afloat-project/afloat/internal/lab"
)

// The load and the time limit on an idle machine.
const (
	DefaultRate     = 6 // requests per second
	DefaultPatience = 90 * time.Second
)

// idleBoot is about how long three guests take to boot and join on two idle cores.
const idleBoot = 25 * time.Second

// slowdown is how many times slower the guests run than on an idle machine.
type slowdown int

// slowdownOf estimates it from the fleet's boot, which keeps all guests busy at once.
func slowdownOf(boot time.Duration) slowdown {
	return slowdown(max(1, boot.Round(idleBoot)/idleBoot))
}

func (s slowdown) stretch(limit time.Duration) time.Duration { return limit * time.Duration(s) }

// fit fills in the rate and the patience, unless the user has chosen them.
func (s slowdown) fit(o Options) Options {
	o.Rate = cmp.Or(o.Rate, float64(max(1, DefaultRate/s)))
	o.Patience = cmp.Or(o.Patience, s.stretch(DefaultPatience))
	return o
}

func (s slowdown) requestTimeout() time.Duration { return s.stretch(lab.RequestTimeout) }
