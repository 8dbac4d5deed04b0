package probe

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestStartingReturnsWhenTheBootFinishes(t *testing.T) {
	for finishes, want := range map[time.Duration]string{bootWait / 2: "", 2 * bootWait: "slow.service"} {
		synctest.Test(t, func(t *testing.T) {
			h := &Host{Ask: func(ctx context.Context, _ string, args ...string) (string, error) {
				switch {
				case args[0] == "list-jobs":
					return "88 slow.service start running\n", nil
				case !slices.Contains(args, "--wait"):
					return "starting\n", nil
				}
				select {
				case <-time.After(finishes):
					return "running\n", nil
				case <-ctx.Done():
					return "", ctx.Err()
				}
			}}
			if got, err := h.Starting(t.Context()); got != want || err != nil {
				t.Errorf("a boot that finishes after %s: got %q, %v, want %q", finishes, got, err, want)
			}
		})
	}
}

func TestStartingAfterASoftReboot(t *testing.T) {
	for jobs, want := range map[string]string{
		"80 multi-user.target start waiting\n88 slow.service start running\n": "slow.service",
		"99 backup.service start running\n":                                   "",
	} {
		h := &Host{Ask: func(_ context.Context, _ string, args ...string) (string, error) {
			if args[0] == "list-jobs" {
				return jobs, nil
			}
			return "running\n", nil
		}}
		if got, err := h.Starting(t.Context()); got != want || err != nil {
			t.Errorf("jobs %q: got %q, %v, want %q", jobs, got, err, want)
		}
	}
}
