package agenttest

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/host/crash"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Dir is the folder it lives in.
func (k *Kernel) Dir() string { return k.dir }

func (m *machine) reboot() {
	m.Boots++
	m.Booted = time.Now()
	m.Patches, m.Modules, m.Log = nil, nil, nil
	m.Ordered, m.Going, m.Words, m.Taint = m.Going != "", "", "", 0
	m.ID.Release, m.Words = m.Loader.take()
}

// Reboot starts the next boot, as after a power cut: everything loaded is gone
// and nothing tells why. Kill or stop the host's agent first, or it will see the
// new boot while it runs.
func (k *Kernel) Reboot() error {
	return k.change(func(m *machine) error { m.reboot(); return nil })
}

// Panic is Reboot after a crash that left its last words.
func (k *Kernel) Panic(words string) error {
	return k.change(func(m *machine) error { m.reboot(); m.Words = words; return nil })
}

// Shutdown begins an ordered reboot: agents that are told to stop now can see it.
// Reboot ends it.
func (k *Kernel) Shutdown() error { return k.GoDown(wire.GoingReboot) }

// GoDown is Shutdown for whatever reason.
func (k *Kernel) GoDown(going wire.Going) error {
	return k.change(func(m *machine) error { m.Going = going; return nil })
}

// Going is what Shutdown or GoDown began in this boot.
func (k *Kernel) Going(context.Context) (going wire.Going) {
	err := k.look(func(m *machine) error { going = m.Going; return nil })
	if err != nil {
		return ""
	}
	return going
}

// Ordered says that the last boot ended by Shutdown.
func (k *Kernel) Ordered(time.Time) (by string, err error) {
	err = k.change(func(m *machine) error {
		if m.Ordered {
			by = "the pretended machine was shut down"
		}
		return nil
	})
	return by, err
}

// Left is what Panic left behind.
func (k *Kernel) Left(time.Time) (f *crash.Fault, err error) {
	err = k.change(func(m *machine) error {
		if m.Words != "" {
			f = &crash.Fault{Kind: wire.CrashPanic, Text: m.Words}
		}
		return nil
	})
	return f, err
}

// SetBuild gives the machine a module of this build, loaded or as a file alone.
func (k *Kernel) SetBuild(module, id string, loaded bool) error {
	return k.change(func(m *machine) error {
		m.Builds, m.Files = map[string]string{}, map[string]string{module: id}
		if loaded {
			m.Builds[module] = id
		}
		return nil
	})
}

// AddForeign loads a live patch that is not afloat's.
func (k *Kernel) AddForeign(name string) error {
	return k.change(func(m *machine) error {
		m.Modules = append(m.Modules, name)
		m.Patches = slices.Insert(m.Patches, 0, patch{Module: Module{Name: name}, Enabled: true})
		return nil
	})
}

// Loads returns every call of Load since the folder was made.
func (k *Kernel) Loads() (out []Load, err error) {
	err = k.change(func(m *machine) error { out = slices.Clone(m.Loads); return nil })
	return out, err
}

// Oops is a fault of the kernel: it taints itself, and says this in its log.
func (k *Kernel) Oops(text string) error {
	return errors.Join(k.change(func(m *machine) error { m.Taint |= 1 << 7; return nil }), k.Write(text))
}

// Tainted are its taint flags.
func (k *Kernel) Tainted() (flags crash.Taint, err error) {
	err = k.change(func(m *machine) error { flags = m.Taint; return nil })
	return flags, err
}

// Write appends lines to the kernel log. One may begin with its level, as in "<6>text".
func (k *Kernel) Write(text string) error {
	return k.change(func(m *machine) error {
		m.Log = append(m.Log, strings.Split(strings.TrimRight(text, "\n"), "\n")...)
		return nil
	})
}

// Follow delivers the kernel log of the present boot line by line until ctx ends: crash.Source.
func (k *Kernel) Follow(ctx context.Context, each func(crash.Line)) error {
	next, boot := 0, ""
	var seen []byte
	for ; ctx.Err() == nil; _ = wait.Sleep(ctx, 20*time.Millisecond) {
		stored := k.stored()
		if stored != nil && bytes.Equal(stored, seen) {
			continue
		}
		seen = stored
		var lines []string
		err := k.change(func(m *machine) error {
			if m.boot() != boot {
				next, boot = 0, m.boot()
			}
			lines = slices.Clone(m.Log[min(next, len(m.Log)):])
			next = len(m.Log)
			return nil
		})
		if err != nil {
			return err
		}
		for _, l := range lines {
			each(crash.Dumped(l))
		}
	}
	return nil
}

// stored returns the kernel's file, which the caller must not change. It returns nil if the file is
// unreadable or out of date.
func (k *Kernel) stored() []byte {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.held != nil || !k.refresh() {
		return nil
	}
	return k.seenData
}
