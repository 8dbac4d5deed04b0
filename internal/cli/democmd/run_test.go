package democmd

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"
)

// TestSmallDemoStartsAndStops has all the goroutines of the real demo, and is small enough for the race detector.
func TestSmallDemoStartsAndStops(t *testing.T) {
	stop := errors.New("the demo has reached its advice")
	small := &story{
		roles:    []role{{"web", "prod", 3, debian, []string{"ext4"}, "50s"}},
		releases: healthyReleases[:1],
		events:   func(time.Time) []event { return nil },
		advice:   func(context.Context, *driver) (string, error) { return "", stop },
	}
	if err := run(t.Context(), io.Discard, 0, small); !errors.Is(err, stop) {
		t.Fatalf("the demo ended with %v, want %v", err, stop)
	}
}
