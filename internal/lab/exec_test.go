package lab

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/lab/guestwire"
)

func TestSlowClockIsNoReboot(t *testing.T) {
	var boot commandBoot
	for _, c := range []struct {
		what       string
		status     guestwire.Status
		commandAge time.Duration
		want       bool
	}{
		{"a young boot at the first look", guestwire.Status{BootID: "a", Uptime: 3}, 10 * time.Second, true},
		{"an older boot", guestwire.Status{BootID: "a", Uptime: 9}, 2 * time.Second, false},
		{"the same boot with a slow clock", guestwire.Status{BootID: "a", Uptime: 10}, 30 * time.Second, false},
		{"another boot", guestwire.Status{BootID: "b", Uptime: 11}, 40 * time.Second, true},
	} {
		if got := boot.ended(c.status, c.commandAge); got != c.want {
			t.Errorf("%s: ended is %t, want %t", c.what, got, c.want)
		}
	}
}
