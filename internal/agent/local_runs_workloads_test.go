package agent_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/alone"
	"github.com/afloat-project/afloat/internal/model/signals"
)

// containerChecks give a packageHost a container without a restart policy. Each run of web.service, which stands for
// its daemon, has lost it.
type containerChecks struct {
	loneChecks
	// runsWith is the version of web with which it was last started, and starts reports whether it can be.
	runsWith *string
	starts   func(version string) bool
}

var store = signals.Subject{Kind: signals.Workloads, Unit: "web.service", Name: "container store"}

func (containerChecks) FindSignals(context.Context, signals.Query) (signals.Readings, error) {
	return signals.Readings{{Subject: store}}, nil
}

func (c containerChecks) ReadSignals(context.Context, signals.Query, signals.Readings) signals.Readings {
	r := signals.Reading{Subject: store, State: signals.Fails, Detail: "it cannot start"}
	c.p.with(func() {
		if *c.runsWith == c.p.running["web"] {
			r = r.With(signals.Works, "")
		} else {
			*c.runsWith = ""
		}
	})
	return signals.Readings{r}
}

func (c containerChecks) StartWorkloads(ctx context.Context, q signals.Query, earlier signals.Readings, tried []signals.Subject) (result signals.Revived, _ []signals.Subject) {
	if len(c.ReadSignals(ctx, q, earlier).In(signals.Works)) > 0 || slices.Contains(tried, store) {
		return result, nil
	}
	c.p.with(func() {
		if version := c.p.running["web"]; c.starts(version) {
			*c.runsWith, result.Started = version, []string{store.Name}
		}
	})
	return result, []signals.Subject{store}
}

func (containerChecks) EndangeredWorkloads(context.Context, []string, bool) []string { return nil }

func (containerChecks) StaleWorkloads() []string { return []string{"guest mail"} }

func TestAloneStartsAStoppedContainerAgain(t *testing.T) {
	for name, c := range map[string]struct {
		starts  func(version string) bool
		want    alone.Outcome
		blocked []string
	}{
		"after a good update": {func(string) bool { return true }, alone.Done, nil},
		"after the undo":      {func(version string) bool { return version == "1" }, alone.Incomplete, []string{"web=2"}},
	} {
		t.Run(name, func(t *testing.T) {
			l, runsWith := newLoneHost(t, pkg("tool", "2"), pkg("web", "2")), "1"
			l.also(func(o *agent.Options) {
				o.Checks = containerChecks{loneChecks{packageChecks{l.Checks, l.packageHost}}, &runsWith, c.starts}
			})
			text := l.ends(l.update, c.want, "").Details()
			l.isAtRest(c.blocked...)
			if !strings.Contains(text, "and started again:\n  container store\n") || !strings.Contains(text, "start them:\n  guest mail\n") {
				t.Errorf("the result does not name the workloads:\n%s", text)
			}
		})
	}
}
