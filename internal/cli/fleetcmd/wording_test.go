package fleetcmd

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
)

// These tests use wording that no server has sent, because the CLI must not depend on it.

func TestWatchWarnsOfDebtByItsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		due := time.Now().Add(time.Hour)
		for _, c := range []struct {
			name string
			dues []time.Time // one response every 25 minutes
			want int
		}{
			{"before and after the deadline", []time.Time{due, due, due, due, due}, 2},
			{"a new deadline", []time.Time{due.AddDate(1, 0, 0), due.AddDate(2, 0, 0)}, 2},
			{"a server without debt_due", make([]time.Time, 3), 1},
		} {
			var out strings.Builder
			log := newEventLog(&out)
			for i, due := range c.dues {
				d := detail("running", "waiting")
				d.Debt, d.DebtDue = fmt.Sprint("reboots end in ", i, " days"), due
				log.show(d)
				time.Sleep(25 * time.Minute)
			}
			if got := strings.Count(out.String(), "reboots end in"); got != c.want {
				t.Errorf("%s: got %d warnings, want %d:\n%s", c.name, got, c.want, &out)
			}
		}
	})
}

func TestSummaryPrintsAFailureOnce(t *testing.T) {
	const cause = "the module did not load"
	d := detail("held", "failed")
	d.Reason, d.Members[0].Reason = "too many failures ("+cause+")", cause+":\nlast log line"
	d.Lacks = []api.MissingHosts{{Code: string(reason.HostFailed), Reason: "failed because " + cause, N: 1, Hosts: []string{"h1"}}}
	for _, why := range []string{d.Reason, "another cause"} {
		d.Reason = why
		if text := strings.Join(summary(d, time.Time{}, true), "\n"); strings.Count(text, cause) != 1 {
			t.Errorf("want the cause once:\n%s", text)
		}
	}
}
