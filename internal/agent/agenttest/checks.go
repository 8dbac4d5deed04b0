package agenttest

import (
	"context"
	"time"

	"github.com/afloat-project/afloat/internal/host/compare"
	"github.com/afloat-project/afloat/internal/host/configtest"
	"github.com/afloat-project/afloat/internal/host/probe"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Checks is the owner's say on a pretended machine.
type Checks struct{ *Kernel }

// Sicken makes the owner's checks fail on a kernel.
func (c Checks) Sicken(release string) error {
	return c.change(func(m *machine) error { m.Sick = release; return nil })
}

// Object raises an objection to disruptions, "" to drop it.
func (c Checks) Object(why string) error {
	return c.change(func(m *machine) error { m.Objection = why; return nil })
}

// State is always the same.
func (c Checks) State(context.Context) (probe.State, error) { return probe.State{}, nil }

// Probe fails while a live patch is in effect that was made to break something.
func (c Checks) Probe(context.Context, string, bool) ([]probe.Result, error) {
	r := probe.Result{Name: "TCP"}
	err := c.change(func(m *machine) error {
		for _, p := range m.Patches {
			if p.Enabled && p.Module.Breaks {
				r.Failed = "connection refused"
			}
		}
		return nil
	})
	return []probe.Result{r}, err
}

// Dumps are two of a service while a live patch is in effect that was made to break that.
func (c Checks) Dumps(context.Context, time.Duration) (map[string]int, error) {
	dumps := map[string]int{"old.service": 5}
	err := c.change(func(m *machine) error {
		for _, p := range m.Patches {
			if p.Enabled && p.Module.Dumps {
				dumps["shop.service"] = 2
			}
		}
		return nil
	})
	return dumps, err
}

// Starting is over.
func (c Checks) Starting(context.Context) (string, error) { return "", nil }

// Checks fail where Sicken said so.
func (c Checks) Checks(context.Context, string) (wrong []string) {
	err := c.change(func(m *machine) error {
		if l := m.Loader; m.ID.Release == m.Sick || l.ShortFault == "unhealthy" && (l.Short.ByKexec || l.Short.SoftReboots > 0) {
			wrong = []string{"the service does not answer"}
		}
		return nil
	})
	return orFailed(wrong, err)
}

// PolicyChecks runs the real checks, on a host without systemd.
func (c Checks) PolicyChecks(ctx context.Context, all wire.HealthChecks) []string {
	return (&probe.Host{Bare: true}).PolicyChecks(ctx, all)
}

// Vetoes are the same as Objections.
func (c Checks) Vetoes(ctx context.Context, config string) []string { return c.Objections(ctx, config) }

// Objections is the one that Object raised.
func (c Checks) Objections(context.Context, string) (why []string) {
	err := c.change(func(m *machine) error {
		if m.Objection != "" {
			why = []string{m.Objection}
		}
		return nil
	})
	return orFailed(why, err)
}

func orFailed(said []string, err error) []string {
	if err != nil {
		return []string{err.Error()}
	}
	return said
}

// PackageStamp never changes.
func (c Checks) PackageStamp() string { return "" }

// Changes are none.
func (c Checks) Changes(context.Context) []string { return nil }

// Stale are none.
func (c Checks) Stale() ([]probe.Stale, error) { return nil, nil }

// Pending is one service, and a reboot for the C library, until a soft reboot has settled them.
func (c Checks) Pending(context.Context, string) (p wire.Pending, err error) {
	s, err := Boots(c).Short(nil)
	if !s.Cleared {
		p.Reboot = []string{"libc6"}
	}
	if s.SoftReboots == 0 || s.Survivor {
		p.Restart = []string{"web.service"}
	}
	return p, err
}

// Modules are two.
func (c Checks) Modules() (wire.Modules, error) {
	loaded := []string{"ext4", "nf_tables"}
	return wire.Modules{Digest: wire.DigestModules(loaded), Loaded: loaded, Namespaces: wire.NamespacesOn}, nil
}

// Busy is one function.
func (c Checks) Busy(context.Context) ([]wire.Busy, error) {
	return []wire.Busy{{Function: "tcp_sendmsg", Share: 31}}, nil
}

// BootTook is 41 seconds.
func (c Checks) BootTook(context.Context) (time.Duration, error) { return 41 * time.Second, nil }

// Losses are none.
func (c Checks) Losses(context.Context, string) (probe.Losses, error) { return probe.Losses{}, nil }

// Services are none.
func (c Checks) Services(context.Context, restart.Rules, time.Time) ([]restart.Service, error) {
	return nil, nil
}

// ServiceStamp never changes.
func (c Checks) ServiceStamp() string { return "" }

// TestConfigurations passes.
func (c Checks) TestConfigurations(context.Context, string, []string) ([]configtest.Failure, error) {
	return nil, nil
}

// Snapshot is empty.
func (c Checks) Snapshot(context.Context) (compare.Snapshot, error) { return nil, nil }

// Missing is nothing.
func (c Checks) Missing(context.Context, string, compare.Snapshot) ([]compare.Entry, error) {
	return nil, nil
}

// Crashes are none.
func (c Checks) Crashes(context.Context, probe.CrashQuery) (probe.Crashes, error) { return nil, nil }
