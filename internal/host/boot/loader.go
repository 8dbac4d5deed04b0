package boot

import (
	"context"
	"strings"
)

// Loader is what starts the host's kernels: one of them by default, another one only once.
type Loader interface {
	// Able says why this host cannot try a kernel once and come back by itself, nil if it can.
	Able() error
	// SetUp makes it able to. It changes nothing where that is so.
	SetUp(ctx context.Context) error
	// Default is the release of the kernel that a boot takes which nobody ordered.
	Default() (release string, err error)
	// Has says why a kernel cannot be started at all, nil if it can.
	Has(release string) error
	// Check says why a kernel cannot be tried, nil if it can.
	Check(release string) error
	// Writable returns why Once would fail for these kernels, or nil. It changes nothing.
	Writable(ctx context.Context, release, otherwise string) error
	// Files are what the loader reads to start a kernel.
	Files(release string) []string
	// Image returns exactly what the loader would load for a kernel, or why that is not certain.
	Image(release string) (Image, error)
	// Once makes the next boot take one kernel, and all after it another, which is to be
	// one that is known to work.
	Once(ctx context.Context, release, otherwise string) error
	// Pin makes a kernel the default, so that one that is installed now does not become it.
	Pin(ctx context.Context, release string) error
	// Keep makes a kernel the default that has proved itself. If it is what the loader boots
	// by itself, and nobody but afloat has ever told it otherwise, it is left to that: kernels
	// that the host's owner installs later are booted as they always were.
	Keep(ctx context.Context, release string) error
	// Unpin removes the default that afloat has set, and reports whether there was one.
	Unpin(ctx context.Context) (bool, error)
}

// LoaderOf finds out what started the host whose files are at root.
func LoaderOf(root string, run Runner) Loader {
	s := SystemdBoot{Root: root, Run: run}
	if strings.HasPrefix(s.variable("LoaderInfo"), "systemd-boot") {
		return s
	}
	return GRUB{Root: root, Run: run}
}

// AsSetUp is what a host's owner does to let it boot kernels by order.
const AsSetUp = "run \"afloat-agent install --reboots\" on the host"
