package agenttest

import (
	"context"
	"fmt"
	"slices"

	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Boots is the boot loader of a pretended machine, for kernels by their release. A
// reboot only begins: stop the host's agent, and end it by Kernel.Reboot.
type Boots struct{ *Kernel }

// loader is what it keeps.
type loader struct {
	Next, Default string
	Broken        []string // kernels that do not come up
	Obstacle      string   // what Prepare says is in the way
	Short         Short
	ShortFault    string // see BreakShortWays
}

// take is the kernel that a boot ends in, and what one that did not come up left behind.
func (l *loader) take() (release, words string) {
	release, l.Next = l.Next, ""
	kexec := l.Short.Requested == wire.BootKexec && l.Short.Image != "" && l.ShortFault != "hangs"
	if kexec {
		release = l.Short.Image
	}
	l.Short = Short{ByKexec: kexec && !slices.Contains(l.Broken, release)}
	if slices.Contains(l.Broken, release) {
		return l.Default, "Kernel panic in " + release
	}
	if release == "" {
		release = l.Default
	}
	return release, ""
}

// Break makes a kernel one that does not come up.
func (b Boots) Break(release string) error {
	return b.change(func(m *machine) error { m.Loader.Broken = append(m.Loader.Broken, release); return nil })
}

// Obstruct puts something in the way of the next reboot, "" to take it away.
func (b Boots) Obstruct(what string) error {
	return b.change(func(m *machine) error { m.Loader.Obstacle = what; return nil })
}

// Able is always nil.
func (b Boots) Able() error { return nil }

// Default is the release that a boot takes which nobody ordered.
func (b Boots) Default() (release string, err error) {
	err = b.change(func(m *machine) error { release = m.Loader.Default; return nil })
	return release, err
}

// Prepare fails if Obstruct said so.
func (b Boots) Prepare(_ context.Context, name string, running kernel.ID) (string, error) {
	if name == "" {
		name = running.Release
	}
	return name, b.change(func(m *machine) error {
		if m.Loader.Obstacle != "" {
			return fmt.Errorf("%s", m.Loader.Obstacle)
		}
		return nil
	})
}

// Confirm fails if Obstruct said so.
func (b Boots) Confirm(name, _ string, running kernel.ID) error {
	_, err := b.Prepare(context.Background(), name, running)
	return err
}

// Once makes the next boot take one kernel, and all after it the other.
func (b Boots) Once(_ context.Context, release, otherwise string) error {
	return b.change(func(m *machine) error { m.Loader.Next, m.Loader.Default = release, otherwise; return nil })
}

// Keep makes a kernel the default.
func (b Boots) Keep(_ context.Context, release string) error {
	return b.change(func(m *machine) error { m.Loader.Default = release; return nil })
}

// Reboot begins an ordered reboot.
func (b Boots) Reboot(context.Context) error {
	return b.unlessFails("reboot", func(m *machine) { m.Going, m.Loader.Short.Requested = wire.GoingReboot, wire.BootFirmware })
}
