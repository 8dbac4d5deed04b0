package update

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/host/unit"
)

// slowService is a service manager that takes two seconds to answer, during which its service ages.
type slowService struct{ oneService }

func (s *slowService) Services(ctx context.Context, names ...string) ([]unit.Service, error) {
	time.Sleep(2 * time.Second)
	s.Age += 2 * time.Second
	return s.oneService.Services(ctx, names...)
}

func TestSlowAnswerDoesNotSkipSettling(t *testing.T) {
	const updating = time.Second
	for name, c := range map[string]struct {
		age, updating time.Duration
		waits         bool
	}{
		"restarted by the update": {updating / 2, updating, true},
		"started before it":       {2 * updating, updating, false},
		"started by a reboot":     {updating, unit.Never, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &slowService{oneService{unit.Service{State: unit.Running, Resident: true, Age: c.age}}}
			u := New(Config{State: t.TempDir(), Settle: 10 * time.Second}, Host{Services: s})
			tx, err := u.store.put(stored{}, nil)
			if err != nil {
				t.Fatal(err)
			}
			err = u.Settled(t.Context(), converge.InstalledSet{Tx: tx}, &Settling{}, c.updating, 0)
			if _, waits := errors.AsType[*Trouble](err); waits != c.waits {
				t.Errorf("%s: got %v, want waiting: %t", name, err, c.waits)
			}
		})
	}
}
