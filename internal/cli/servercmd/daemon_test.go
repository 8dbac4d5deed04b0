package servercmd

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"
)

// A server that must end does, although what it waits for never comes.
func TestServerEndsWhateverHangs(t *testing.T) {
	ending, cause := make(chan error, 1), errors.New("the lease is lost")
	ending <- cause
	var logged strings.Builder
	if err := awaitEnd(ending, make(chan error), time.Millisecond, slog.New(slog.NewTextHandler(&logged, nil))); !errors.Is(err, cause) {
		t.Errorf("it ended with %v", err)
	}
	if !strings.Contains(logged.String(), t.Name()) {
		t.Errorf("the log does not show where the goroutines are: %s", &logged)
	}
}
