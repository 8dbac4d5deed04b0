package replace

import (
	"fmt"
	"math"
	"time"

	"github.com/afloat-project/afloat/internal/engine/policy"
)

// Count is what a machine has made of the requests that it got.
type Count struct{ Answers, Errors int }

// Since is what has come after an earlier count. One that began anew begins at 0.
func (c Count) Since(earlier Count) Count {
	if c.Answers < earlier.Answers || c.Errors < earlier.Errors {
		return c
	}
	return Count{c.Answers - earlier.Answers, c.Errors - earlier.Errors}
}

// Seen is what is known of a shift that is under way.
type Seen struct {
	Share  float64       // that the new machine gets now
	For    time.Duration // since when it gets that
	Step   Count         // of the new machine in this step
	New    Count         // of the new machine since the shift began
	Old    Count         // of the old one in the same time
	NewOff string        // why the new one gets no work, "" if it does
}

// Decision is what follows.
type Decision struct {
	Share float64 // that the new machine is to get
	Done  bool    // it has had all for long enough: the old machine can go
	Back  bool    // the shift has failed: all work goes back to the old machine
	Why   string  // for Back, or what the present step waits for
}

const (
	// sure is how much likelier an excess of errors must have become, until it counts.
	sure = 1000
	// usual is the share of errors that is nobody's fault.
	usual = 0.01
	// enough is how many answers a step needs: silence is no success.
	enough = 10
)

// Next is the next decision.
func Next(p policy.Shift, s Seen) Decision {
	if s.NewOff != "" && s.Share > 0 {
		return Decision{Back: true, Why: "the new machine no longer receives traffic: " + s.NewOff}
	}
	if s.excess() >= sure {
		return Decision{Back: true, Why: fmt.Sprintf("%d of %d requests failed on the new machine, against %d of %d on the old one",
			s.New.Errors, s.New.Answers, s.Old.Errors, s.Old.Answers)}
	}
	stay := Decision{Share: s.Share}
	switch {
	case s.Share == 0 && s.NewOff != "":
		stay.Why = "the new machine is not ready for traffic: " + s.NewOff
		return stay
	case s.Share > 0 && s.For < p.Soak:
		return stay
	case s.Share > 0 && s.Step.Answers < enough:
		stay.Why = fmt.Sprintf("waiting for more requests to the new machine (%d of %d in this step)", s.Step.Answers, enough)
		return stay
	}
	if s.Share >= 1 {
		return Decision{Share: 1, Done: true}
	}
	for _, step := range p.Steps {
		if step > s.Share+slack {
			return Decision{Share: step}
		}
	}
	return Decision{Share: 1}
}

// slack is what whole weights may be off a step.
const slack = 0.005

// excess is how much likelier what the new machine did is if it fails more often than the
// old one, against that it does not. It may be looked at as often as one likes: if the new
// one is as good as the old, it ever gets to 1000 with a chance of 1 in 1000.
func (s Seen) excess() float64 {
	normal := usual
	if s.Old.Answers > 0 { // twice of what was seen: it is only a sample
		normal = min(0.5, max(normal, 2*float64(s.Old.Errors)/float64(s.Old.Answers)))
	}
	n, failed := float64(s.New.Answers), float64(s.New.Errors)
	sum := 0.0
	rates := [...]float64{1, 0.5, 0.2, 0.05}
	for _, rate := range rates {
		if rate <= normal {
			continue
		}
		log := failed * math.Log(rate/normal)
		if n > failed {
			log += (n - failed) * math.Log((1-rate)/(1-normal)) // -Inf for a rate of 1
		}
		sum += math.Exp(min(log, 100))
	}
	return sum / float64(len(rates))
}
