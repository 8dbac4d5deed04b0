package agent_test

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/alone"
	"github.com/afloat-project/afloat/internal/agent/update"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// moduleHost makes tool a module that web.service loads at its start. It fails to start with any version but the first.
type moduleHost struct {
	*packageHost
	started time.Time
}

func withModule(p *packageHost) {
	m := moduleHost{p, time.Now().Add(-time.Minute)}
	p.installed["tool"], p.running["tool"] = "1", "1"
	adjust := p.adjust
	p.adjust = func(o *agent.Options) {
		adjust(o)
		o.Checks, o.Packages.Services = moduleChecks{loneChecks{packageChecks{p.Checks, p}}, m.started}, m
	}
}

func (m moduleHost) Revive(ctx context.Context, names []string) error {
	m.with(func() { m.running["tool"] = m.installed["tool"] })
	return m.packageHost.Revive(ctx, names)
}

func (m moduleHost) Services(ctx context.Context, names ...string) ([]unit.Service, error) {
	all, err := m.packageHost.Services(ctx, names...)
	m.with(func() {
		if m.running["tool"] != "1" {
			all[1].State = unit.Failed
		}
	})
	return all, err
}

type moduleChecks struct {
	loneChecks
	started time.Time
}

func (c moduleChecks) Services(ctx context.Context, rules restart.Rules, since time.Time) ([]restart.Service, error) {
	all, err := c.loneChecks.Services(ctx, rules, since)
	c.p.with(func() {
		if c.p.running["tool"] != c.p.installed["tool"] {
			all[1].Unloaded = restart.Unloaded{Since: c.started, Packages: []string{"tool"}}
		}
	})
	return all, err
}

func TestAloneUndoesWhatAServiceHadNotLoaded(t *testing.T) {
	for _, versions := range [][]string{{"2"}, {"2", "3"}} {
		t.Run(strings.Join(versions, ","), func(t *testing.T) {
			l := newLoneHost(t)
			withModule(l.packageHost)
			var bad packages.Package
			for _, version := range versions {
				bad = pkg("tool", version)
				l.publish(bad)
				l.ends(l.update, alone.Done, "")
			}
			l.publish(bad, web2)
			run := l.ends(l.update, alone.Incomplete, "")
			b := l.isAtRest(bad.String()).Blocks[0]
			if b.Verdict != verdict.AtFault || l.running["tool"] != "1" || len(run.Undone) != len(versions) || len(run.Installed) != 1 {
				t.Errorf("the host runs %v: %+v\n%s", l.running, b, run.Details())
			}
			l.has("2", "")
			l.ends(l.update, alone.Unchanged, "")
		})
	}
}

func TestAloneNamesAnUnloadedUpdateThatItCannotUndo(t *testing.T) {
	l := newLoneHost(t, tool2)
	withModule(l.packageHost)
	l.ends(l.update, alone.Done, "")
	must(t, os.RemoveAll(filepath.Join(l.folder.State, "transactions")))
	l.publish(web2)
	const want = `web.service had not loaded the earlier update of tool: try "apt-get install tool=OLD_VERSION"`
	if run := l.ends(l.update, alone.Broken, ""); !strings.Contains(run.Details(), want) {
		t.Errorf("the result lacks %q:\n%s", want, run.Details())
	}
}

func TestAFleetHostBlocksWhatAServiceHadNotLoaded(t *testing.T) {
	p := newPackageHost(t)
	withModule(p)
	p.start()
	p.order(1, false, packages.ThenRestart, tool2)
	p.done(1)
	p.order(2, false, packages.ThenRestart, web2)
	p.result(p.done(2), true, map[string]reason.Code{"tool": reason.PackageUnhealthy})
	p.has("2", "")
	blocks, err := update.ReadBlocks(p.folder.State)
	if err != nil || len(blocks) != 1 || blocks[0].Verdict != verdict.AtFault || !slices.Equal(blocks[0].Packages, []packages.Package{tool2}) {
		t.Errorf("the blocks are %+v (%v)", blocks, err)
	}
	p.order(3, false, packages.ThenRestart, tool2)
	p.server.wait(p.id, "that it has refused the update", func(r wire.Report) bool {
		result := r.UpdateResult
		return result != nil && result.Nonce == "n3" && len(result.LeftOut) == 1 && result.LeftOut[0].Code == reason.PackageHeld
	})
}
