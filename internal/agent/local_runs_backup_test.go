package agent_test

import (
	"context"
	"testing"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/alone"
	"github.com/afloat-project/afloat/internal/host/unit"
)

// backedUp adds a db.service that a backup stops during the update. It starts again just as the host's check asks for it a second time.
type backedUp struct {
	*packageHost
	asked *int
}

func (b backedUp) stopped() bool { return b.installed["tool"] == "2" && *b.asked < 2 }

func (b backedUp) Services(ctx context.Context, names ...string) ([]unit.Service, error) {
	all, err := b.packageHost.Services(ctx, names...)
	db := unit.Service{Name: "db.service", State: unit.Running, Resident: true, Age: unit.Never, Left: unit.Never}
	b.with(func() {
		if b.stopped() {
			db.State, db.Left = unit.Stopped, 0
		}
	})
	return append(all, db), err
}

type backupChecks struct {
	loneChecks
	backup backedUp
}

func (c backupChecks) Checks(context.Context, string) (wrong []string) {
	c.p.with(func() {
		if c.backup.stopped() {
			*c.backup.asked++
		}
		if c.backup.stopped() {
			wrong = []string{"db does not answer"}
		}
	})
	return wrong
}

func TestAloneNamesNoStopThatHasEnded(t *testing.T) {
	l := newLoneHost(t, tool2)
	b := backedUp{l.packageHost, new(0)}
	l.also(func(o *agent.Options) {
		o.Packages.Services, o.Checks = b, backupChecks{loneChecks{packageChecks{l.Checks, l.packageHost}}, b}
	})
	if run := l.ends(l.update, alone.Done, ""); len(run.Outside) > 0 || *b.asked != 2 {
		t.Errorf("after %d checks, the result is:\n%s", *b.asked, run.Details())
	}
}
