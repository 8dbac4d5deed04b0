package update

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/host/unit"
)

func TestTimeLeftToSettle(t *testing.T) {
	up := func(name string, age time.Duration) unit.Service {
		return unit.Service{Name: name, State: unit.Running, Age: age, Resident: true}
	}
	var round Settling
	for _, step := range []struct {
		name     string
		services []unit.Service
		left     time.Duration
		settled  bool
	}{
		{"the youngest counts", []unit.Service{up("a", 3*time.Second), up("b", 8*time.Second), up("c", time.Hour)}, 7 * time.Second, false},
		{"another is starting", []unit.Service{up("a", 4*time.Second), {Name: "b", State: unit.Changing}}, 0, false},
		{"another has failed", []unit.Service{up("a", 5*time.Second), {Name: "b", State: unit.Failed}}, 0, false},
		{"it exited between two checks", []unit.Service{{Name: "a", State: unit.Running, Restarts: 1}}, 0, false},
		{"all have settled", []unit.Service{up("a", 10*time.Second)}, 0, true},
	} {
		trouble := round.judge(baseline{}, step.services, 10*time.Second, time.Minute, time.Second)
		if round.Left != step.left || (trouble == nil) != step.settled {
			t.Errorf("%s: %s left (trouble: %v), want %s", step.name, round.Left, trouble, step.left)
		}
	}
}
