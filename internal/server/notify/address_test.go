package notify

import (
	"strings"
	"testing"
)

func TestMailDestinationErrorHidesAPassword(t *testing.T) {
	_, err := Parse("mail:smtp://ann:hunter22@127.0.0.1")
	if err == nil || strings.Contains(err.Error(), "hunter22") || !strings.Contains(err.Error(), "--smtp") {
		t.Errorf("got %v", err)
	}
}
