package agenttest

import (
	"context"
	"errors"
	"strconv"

	"github.com/afloat-project/afloat/internal/model/wire"
)

// Short is a fake machine's state of kexec and soft reboots. A boot resets it.
type Short struct {
	Image     string       // the release that is loaded
	Requested wire.BootWay // the way in which the machine is going down
	// Fails is what does not work: load, kexec, soft-reboot, or systemd if that is too old.
	Fails       string
	SoftReboots int
	ByKexec     bool // kexec started this boot
	Survivor    bool // a service outlives soft reboots
	Cleared     bool // the request for a reboot was removed
}

// Short lets edit, which may be nil, change the state, and returns the result.
func (b Boots) Short(edit func(*Short)) (s Short, err error) {
	err = b.change(func(m *machine) error {
		if edit != nil {
			edit(&m.Loader.Short)
		}
		s = m.Loader.Short
		return nil
	})
	return s, err
}

func (b Boots) unlessFails(what string, do func(*machine)) error {
	return b.change(func(m *machine) error {
		if m.Loader.Short.Fails == what {
			return errors.New(what + " failed")
		}
		do(m)
		return nil
	})
}

// CanKexec is always nil.
func (b Boots) CanKexec(string) error { return nil }

// ResetsHang is always nil.
func (b Boots) ResetsHang(context.Context) error { return nil }

// BreakShortWays gives the machine a lasting fault: it "hangs" after kexec until it is reset,
// or is "unhealthy" after either short way.
func (b Boots) BreakShortWays(fault string) error {
	return b.change(func(m *machine) error { m.Loader.ShortFault = fault; return nil })
}

// StartedByLoader is the opposite of ByKexec.
func (b Boots) StartedByLoader() bool {
	s, err := b.Short(nil)
	return err == nil && !s.ByKexec
}

// LoadKexec sets Image.
func (b Boots) LoadKexec(_ context.Context, release string) error {
	return b.unlessFails("load", func(m *machine) { m.Loader.Short.Image = release })
}

// HoldsKexec reports whether Image is set.
func (b Boots) HoldsKexec() (holds bool) {
	err := b.look(func(m *machine) error { holds = m.Loader.Short.Image != ""; return nil })
	return err == nil && holds
}

// UnloadKexec clears Image.
func (b Boots) UnloadKexec(context.Context) error {
	_, err := b.Short(func(s *Short) { s.Image = "" })
	return err
}

// Kexec begins a reboot into the image that is loaded when Kernel.Reboot ends it.
func (b Boots) Kexec(context.Context) error {
	return b.unlessFails("kexec", func(m *machine) { m.Going, m.Loader.Short.Requested = wire.GoingReboot, wire.BootKexec })
}

// CanSoftReboot fails if Fails is systemd.
func (b Boots) CanSoftReboot() error { return b.unlessFails("systemd", func(*machine) {}) }

// SoftReboot begins a soft reboot. Stop the agent, and end it with EndSoftReboot.
func (b Boots) SoftReboot(context.Context) error {
	return b.unlessFails("soft-reboot", func(m *machine) { m.Going, m.Loader.Short.Requested = wire.GoingReboot, wire.BootSoft })
}

// EndSoftReboot starts user space again.
func (b Boots) EndSoftReboot() error {
	_, err := b.Short(func(s *Short) { s.SoftReboots++ })
	return errors.Join(err, b.GoDown(""))
}

// UserSpace counts the soft reboots.
func (b Boots) UserSpace(context.Context) (string, error) {
	s, err := b.Short(nil)
	return strconv.Itoa(s.SoftReboots), err
}

// ClearRebootRequest sets Cleared.
func (b Boots) ClearRebootRequest(context.Context) error {
	_, err := b.Short(func(s *Short) { s.Cleared = true })
	return err
}
