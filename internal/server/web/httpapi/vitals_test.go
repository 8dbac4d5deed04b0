package httpapi

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/afloat-project/afloat/api"
)

func TestDoctorDoesNotWaitForAStuckAuditLog(t *testing.T) {
	for _, c := range []struct {
		name   string
		takes  time.Duration
		err    error
		behind string
		waited time.Duration
	}{
		{"healthy", time.Second, nil, "", time.Second},
		{"failing", time.Second, errors.New("no quorum"), "no quorum", time.Second},
		{"stuck", time.Hour, nil, "the store did not respond within 5s", vitalsLimit},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), vitalsLimit)
				defer cancel()
				var v api.Diagnostics
				measureAudit(ctx, &v, func() error { time.Sleep(c.takes); return c.err })
				if v.Behind != c.behind || v.BehindS != c.waited.Seconds() {
					t.Errorf("got %q after %v s, want %q after %v", v.Behind, v.BehindS, c.behind, c.waited)
				}
				time.Sleep(c.takes) // lets the read end
			})
		})
	}
}
