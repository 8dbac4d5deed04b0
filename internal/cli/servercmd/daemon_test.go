package servercmd

import (
	"errors"
	"testing"
	"time"
)

// A server that must end does, although what it waits for never comes.
func TestServerEndsWhateverHangs(t *testing.T) {
	ending, cause := make(chan error, 1), errors.New("the lease is lost")
	ending <- cause
	if err := awaitEnd(ending, make(chan error), time.Millisecond); !errors.Is(err, cause) {
		t.Errorf("it ended with %v", err)
	}
}
