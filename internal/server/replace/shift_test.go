package replace

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/policy"
)

func steps() policy.Shift { return policy.Shift{Steps: []float64{0.05, 0.5}, Soak: time.Minute} }

func TestNext(t *testing.T) {
	fine, long := Count{Answers: 100}, 2*time.Minute
	for _, tt := range []struct {
		name string
		seen Seen
		want Decision
	}{
		{"begins", Seen{}, Decision{Share: 0.05}},
		{"waits for its check", Seen{NewOff: "L4TOUT"}, Decision{Why: "not ready for traffic: L4TOUT"}},
		{"soaks", Seen{Share: 0.05, For: time.Second, Step: fine, New: fine}, Decision{Share: 0.05}},
		{"has seen too little", Seen{Share: 0.05, For: long, Step: Count{Answers: 9}}, Decision{Share: 0.05, Why: "9 of 10 in this step"}},
		{"goes on", Seen{Share: 0.05, For: long, Step: fine, New: fine}, Decision{Share: 0.5}},
		{"goes on from whole weights", Seen{Share: 0.0508, For: long, Step: fine, New: fine}, Decision{Share: 0.5}},
		{"ends with all", Seen{Share: 0.5, For: long, Step: fine, New: fine}, Decision{Share: 1}},
		{"is over", Seen{Share: 1, For: long, Step: fine, New: fine}, Decision{Share: 1, Done: true}},
		{"forgives one error", Seen{Share: 0.5, New: Count{1, 1}}, Decision{Share: 0.5}},
		{"sees that all fails", Seen{Share: 0.5, New: Count{2, 2}, Old: fine}, Decision{Back: true, Why: "2 of 2 requests failed on the new machine, against 0 of 100"}},
		{"sees that a tenth fails", Seen{Share: 0.5, New: Count{100, 10}, Old: fine}, Decision{Back: true, Why: "10 of 100"}},
		{"blames nobody for what both do", Seen{Share: 0.5, New: Count{100, 10}, Old: Count{100, 10}}, Decision{Share: 0.5}},
		{"sees that it is down", Seen{Share: 0.5, NewOff: "down"}, Decision{Back: true, Why: "no longer receives traffic: down"}},
	} {
		got := Next(steps(), tt.seen)
		if !strings.Contains(got.Why, tt.want.Why) || tt.want.Why == "" && got.Why != "" {
			t.Errorf("%s: it says %q, want %q", tt.name, got.Why, tt.want.Why)
		}
		if got.Why, tt.want.Why = "", ""; got != tt.want {
			t.Errorf("%s: %+v, want %+v", tt.name, got, tt.want)
		}
	}
}

// TestGoodMachinesStay: a machine that fails as rarely as the old one is hardly ever given up,
// however often one looks.
func TestGoodMachinesStay(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	const shifts = 2000
	lost := 0
	for range shifts {
		var s Seen
		for range 1000 {
			for _, c := range []*Count{&s.New, &s.Old} {
				c.Answers++
				if random.Float64() < 0.01 {
					c.Errors++
				}
			}
			if Next(steps(), s).Back {
				lost++
				break
			}
		}
	}
	if lost > shifts/200 {
		t.Errorf("%d of %d good machines were given up", lost, shifts)
	}
}

func TestCountsThatBeginAnew(t *testing.T) {
	if got := (Count{5, 1}).Since(Count{100, 2}); got != (Count{5, 1}) {
		t.Errorf("after a restart of HAProxy it counts %+v", got)
	}
}
