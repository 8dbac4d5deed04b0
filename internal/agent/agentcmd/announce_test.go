package agentcmd

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/afloat-project/afloat/internal/agent/alone"
	"github.com/afloat-project/afloat/internal/agent/notice"
	"github.com/afloat-project/afloat/internal/agent/update"
	"github.com/afloat-project/afloat/internal/model/packages"
)

func TestARebootKeepsTheLastFailure(t *testing.T) {
	failed := &alone.Run{ID: "1", Outcome: alone.Incomplete, Blocked: []update.Block{{Packages: []packages.Package{{Name: "web"}}}}}
	if n := noticeOf(&alone.Run{ID: "2", Outcome: alone.Done}, failed); n.Failed || !n.Unresolved || n.Blocked != 1 {
		t.Errorf("after the reboot: %+v", n)
	}
	if n := noticeOf(failed, failed); !n.Failed || n.Blocked != 1 {
		t.Errorf("after the update: %+v", n)
	}
}

func TestARunThatHangsIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for want, takes := range []time.Duration{time.Hour, 24 * time.Hour} {
			notices := make(chan notice.Run, 1)
			stop := reportOverdue(overdueAfter, func(r notice.Run) { notices <- r })
			time.Sleep(takes)
			stop()
			time.Sleep(overdueAfter)
			if len(notices) != want {
				t.Errorf("a run of %v caused %d notices", takes, len(notices))
			}
		}
	})
}
