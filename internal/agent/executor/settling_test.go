package executor

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/update"
	"github.com/afloat-project/afloat/internal/host/unit"
)

// stallingMachine takes two seconds for each reading of its uptime.
type stallingMachine struct {
	Machine
	booted time.Time
}

func (m stallingMachine) Uptime() (time.Duration, error) {
	time.Sleep(2 * time.Second)
	return time.Since(m.booted), nil
}

// startedService is a service manager with one running service.
type startedService struct{ at time.Time }

func (startedService) Revive(context.Context, []string) error      { return errors.ErrUnsupported }
func (startedService) Log(context.Context, string) (string, error) { return "", errors.ErrUnsupported }

func (s startedService) Services(context.Context, ...string) ([]unit.Service, error) {
	return []unit.Service{{Name: "web.service", State: unit.Running, Resident: true, Age: time.Since(s.at)}}, nil
}

type undrained struct{ Rotation }

func (undrained) Serve(context.Context) error { return nil }

// storeEmptyTransaction returns the transaction's digest.
func storeEmptyTransaction(t *testing.T, state string) string {
	data := []byte(`{"v":1}`)
	sum := sha256.Sum256(data)
	digest, dir := hex.EncodeToString(sum[:16]), filepath.Join(state, "transactions")
	if err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(filepath.Join(dir, digest), data, 0o600)); err != nil {
		t.Fatal(err)
	}
	return digest
}

func TestStallDoesNotSkipSettling(t *testing.T) {
	for name, c := range map[string]struct {
		started time.Duration // after the update began
		waits   bool
	}{
		"restarted by the update": {time.Second / 2, true},
		"started before it":       {-time.Second / 2, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			state, began := t.TempDir(), time.Now()
			action := converge.OrderedAction{Began: time.Hour}
			h := &Executor{machine: stallingMachine{booted: began.Add(-action.Began)}, hands: hands{updating: &updating{}}}
			h.hands.Rotation = undrained{}
			h.hands.Packages = update.New(update.Config{State: state, Settle: time.Minute}, update.Host{Services: startedService{at: began.Add(c.started)}})
			h.Journal.Dir, h.Journal.State.OrderedAction = state, &action
			h.Journal.State.Update = &converge.Update{Of: converge.InstalledSet{Tx: storeEmptyTransaction(t, state)}}
			time.Sleep(time.Second)
			h.hands.probing = action.Began + time.Second

			_, err := h.verifyUpdate(t.Context(), action)
			if _, waits := errors.AsType[*update.Trouble](err); waits != c.waits || !waits && err != nil {
				t.Errorf("%s: got %v, want waiting: %t", name, err, c.waits)
			}
		})
	}
}
