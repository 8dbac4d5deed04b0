package update

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/host/unit"
)

// oneService is a service manager with one service.
type oneService struct{ unit.Service }

func (s *oneService) Services(_ context.Context, names ...string) ([]unit.Service, error) {
	if len(names) == 0 && s.State == unit.Stopped {
		return nil, nil
	}
	return []unit.Service{s.Service}, nil
}
func (*oneService) Revive(context.Context, []string) error      { return errors.ErrUnsupported }
func (*oneService) Log(context.Context, string) (string, error) { return "", errors.ErrUnsupported }

// looping returns a service that runs for some seconds, and is restarted after a pause.
func looping(runs, pause int) func(int) unit.Service {
	return func(at int) unit.Service {
		s := unit.Service{State: unit.Running, Restarts: at / (runs + pause), Age: time.Duration(at%(runs+pause)) * time.Second, Resident: true}
		if at%(runs+pause) >= runs {
			s.State = unit.Looping
		}
		return s
	}
}

func stays(s unit.Service) func(int) unit.Service { return func(int) unit.Service { return s } }

func TestSettling(t *testing.T) {
	up := unit.Service{State: unit.Running, Age: 48 * time.Hour, Resident: true}
	for name, c := range map[string]struct {
		before  unit.Service
		after   func(second int) unit.Service
		ends    int // the second of the verdict
		healthy bool
		watched bool
	}{
		"not restarted":         {up, stays(up), 0, true, false},
		"restarted":             {up, looping(1000, 1), 10, true, true},
		"dies every 25 s":       {up, looping(25, 1), 10, true, true},
		"exits at once":         {up, looping(1, 5), 18, false, false},
		"dies every 8 s":        {up, looping(8, 0), 24, false, false},
		"has failed":            {up, stays(unit.Service{State: unit.Failed}), 0, false, false},
		"exits with status 0":   {up, stays(unit.Service{State: unit.Stopped}), 0, false, false},
		"idle on demand":        {unit.Service{State: unit.Running}, stays(unit.Service{State: unit.Stopped}), 0, true, false},
		"busy on demand":        {unit.Service{State: unit.Stopped}, stays(unit.Service{State: unit.Running}), 20, true, true},
		"a job fails":           {up, stays(unit.Service{State: unit.Failed, Task: true}), 0, true, false},
		"the agent":             {up, stays(unit.Service{Name: agentService, State: unit.Running}), 0, true, false},
		"had failed before":     {unit.Service{State: unit.Failed}, looping(1, 5), 0, true, false},
		"restarted often":       {unit.Service{State: unit.Running, Restarts: 9, Age: time.Minute}, looping(100, 1), 10, true, false},
		"restarted long ago":    {unit.Service{State: unit.Running, Restarts: 9, Age: 48 * time.Hour}, looping(100, 1), 10, true, true},
		"restless, now looping": {unit.Service{State: unit.Running, Restarts: 9, Age: time.Minute}, looping(1, 5), 18, false, false},
	} {
		s := &oneService{}
		u := New(Config{State: t.TempDir(), Settle: 10 * time.Second}, Host{Services: s})
		tx, err := u.store.put(stored{baseline: baselineOf([]unit.Service{c.before})}, nil)
		if err != nil {
			t.Fatal(err)
		}
		var round Settling
		second := 0
		for ; second < 100; second++ {
			s.Service = c.after(second)
			since := time.Duration(second) * time.Second
			err = u.Settled(t.Context(), converge.InstalledSet{Tx: tx}, &round, since+time.Second, since)
			if trouble, ok := errors.AsType[*Trouble](err); !ok || trouble.Final {
				break
			}
		}
		if second != c.ends || (err == nil) != c.healthy || (len(round.Restarts) > 0) != c.watched {
			t.Errorf("%s: after %d s: %v, watching %v", name, second, err, round.Restarts)
		}
	}
}

func TestFailedJobsAndRemovedServicesDoNotCount(t *testing.T) {
	for _, c := range []struct {
		service unit.Service
		want    int
	}{{unit.Service{Name: "a.service"}, 2}, {unit.Service{Name: "a.service", Task: true}, 1}, {unit.Service{Name: "a.service", Task: true, Setup: true}, 2}, {unit.Service{}, 1}} {
		if got := New(Config{}, Host{Services: &oneService{c.service}}).WithoutTasks(t.Context(), []string{"a.service", "data.mount"}); len(got) != c.want {
			t.Errorf("%+v: got %v", c.service, got)
		}
	}
}
