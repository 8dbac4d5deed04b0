package agent_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/alone"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/standalone"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// These tests cover conditions that last for weeks on a host that nobody watches.

func (l *loneHost) also(more func(*agent.Options)) {
	adjust := l.adjust
	l.adjust = func(o *agent.Options) { adjust(o); more(o) }
}

type fixedPending struct {
	packageChecks
	pending wire.Pending
}

func (c fixedPending) Pending(_ context.Context, running string) (wire.Pending, error) {
	if c.pending.Kernel == running {
		return wire.Pending{}, nil
	}
	return c.pending, nil
}

func (l *loneHost) needsReboot(p wire.Pending) {
	l.also(func(o *agent.Options) { o.Checks = fixedPending{packageChecks{l.Checks, l.packageHost}, p} })
}

type surveyed struct {
	*loneHost
	survey pkgmgr.Survey
}

func (s surveyed) Survey(context.Context, pkgmgr.Release, *packages.List) (pkgmgr.Survey, error) {
	return s.survey, nil
}

func (surveyed) FromSecurity(context.Context, []string) ([]string, error) { return nil, nil }

// PendingFrom has an allowed archive without updates.
func (surveyed) PendingFrom(_ context.Context, _ []packages.Update, allows func(standalone.Archive) bool) ([]packages.Update, error) {
	allows(standalone.Archive{Origin: "Docker"})
	return nil, nil
}

func TestAloneWithoutSecurityUpdates(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		survey  pkgmgr.Survey
		year    int
		scope   standalone.Scope
		outcome alone.Outcome
		text    string
	}{
		"supported":      {pkgmgr.Survey{}, 2027, "security", alone.Unchanged, ""},
		"no source":      {pkgmgr.Survey{Gap: packages.NoSecuritySource, Detail: "no source"}, 2027, "security", alone.Incomplete, "no source"},
		"no source, all": {pkgmgr.Survey{Gap: packages.NoSecuritySource, Detail: "no source"}, 2027, "all", alone.Unchanged, "no source"},
		"no errata":      {pkgmgr.Survey{Gap: packages.NoErrata, Detail: "no errata"}, 2027, "security", alone.Incomplete, "standalone.updates"},
		"no errata, all": {pkgmgr.Survey{Gap: packages.NoErrata, Detail: "no errata"}, 2027, "all", alone.Unchanged, ""},
		"end of life":    {pkgmgr.Survey{}, 2029, "security", alone.Incomplete, "2028-06-30"},
		"extended":       {pkgmgr.Survey{Extended: true}, 2029, "security", alone.Unchanged, ""},
		"other origins":  {pkgmgr.Survey{}, 2027, "origins", alone.Unchanged, "1 security update"},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLoneHost(t)
			l.also(func(o *agent.Options) { o.Packages.Manager = surveyed{l, c.survey} })
			l.request.Selection = standalone.Selection{Updates: c.scope, Origins: []standalone.Origin{"o=Docker"}}
			if c.scope == standalone.OriginUpdates {
				l.publish(web2)
			}
			var warnings []string
			run := l.ends(func(ctx context.Context, h alone.Host) (*alone.Run, error) {
				h.Now = func() time.Time { return time.Date(c.year, 1, 1, 0, 0, 0, 0, time.UTC) }
				p, err := h.Preview(ctx, l.request)
				if err != nil {
					return nil, err
				}
				warnings = p.Warnings
				return l.update(ctx, h)
			}, c.outcome, "")
			for _, got := range []string{run.Error + run.Details(), strings.Join(warnings, "\n")} {
				if !strings.Contains(got, c.text) || (got == "") != (c.text == "") {
					t.Errorf("got %q, want %q", got, c.text)
				}
			}
		})
	}
}

func TestAloneDoesNotRebootForABlockedKernel(t *testing.T) {
	l := newLoneHost(t)
	l.request.Reboot = true
	l.needsReboot(wire.Pending{Kernel: otherKernel, Reboot: []string{"kernel " + otherKernel}}) // needrestart names it too
	must(t, l.loader.Break(otherKernel))
	l.ends(l.update, alone.Rebooting, "")
	l.boot()
	l.ends(l.resume, alone.Incomplete, "")
	l.ends(l.update, alone.Unchanged, "")
}

func TestAloneDoesNotRepeatAUselessReboot(t *testing.T) {
	l := newLoneHost(t)
	l.request.Reboot = true
	for _, reasons := range [][]string{{"tool"}, {"tool", "libc"}} {
		l.needsReboot(wire.Pending{Reboot: reasons})
		l.ends(l.update, alone.Rebooting, "")
		l.boot()
		l.ends(l.resume, alone.Done, "rebooted")
		l.ends(l.update, alone.Unchanged, "")
	}
	l.publish(tool2) // a new version deserves a new reboot
	l.ends(l.update, alone.Rebooting, "")
}

func TestAloneTriesAKernelThatItsPinWouldHide(t *testing.T) {
	l := newLoneHost(t, newKernel)
	l.ends(l.update, alone.Done, "")
	const byHand = "9.9.9"
	l.needsReboot(wire.Pending{Kernel: byHand})
	l.publish(tool2)
	l.ends(l.update, alone.Done, "")
	l.boot()
	l.ends(l.update, alone.Done, "made kernel "+byHand+" the default")
}

func TestAloneReportsARebootThatCannotStart(t *testing.T) {
	l := newLoneHost(t, web2)
	l.boots, l.request.Reboot = nil, true
	l.needsReboot(wire.Pending{Reboot: []string{"libc"}})
	l.ends(l.update, alone.Incomplete, "")
	l.has("2", "")
}

func TestAloneOutlivesDamagedRecords(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"runs.json", "pending-run.json"} {
		for _, text := range []string{"", "\x00\x00", `{"id": "x", "queue": 1, "runs": 1}`} {
			t.Run(name, func(t *testing.T) {
				l := newLoneHost(t, web2)
				must(t, os.WriteFile(filepath.Join(l.folder.State, name), []byte(text), 0o600))
				if run := l.ends(l.update, alone.Incomplete, ""); !strings.Contains(run.Error, name+".damaged") {
					t.Errorf("the error is %q", run.Error)
				}
				l.has("2", "")
				l.ends(l.update, alone.Unchanged, "")
			})
		}
	}
}
