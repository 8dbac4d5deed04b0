package dnf

import (
	"context"
	"slices"
	"testing"

	"github.com/afloat-project/afloat/internal/host/pkgmgr"
)

const elRunning, elNewer = "5.14.0-427.13.1.el9_4.x86_64", "5.14.0-503.11.1.el9_5.x86_64"

// RHEL split kernel-modules-core off kernel-core in 9.2. An older kernel is complete without it.
// kernel-modules-extra-matched is only ever installed in one version.
func TestOlderKernelWithoutModulesCore(t *testing.T) {
	const older = "5.14.0-162.6.1.el9_1.x86_64"
	rpm := func(_ context.Context, _ string, args ...string) (string, error) {
		if args[0] == "-qa" {
			return "kernel-core " + older + "\nkernel-modules " + older + "\nkernel-core " + elRunning + "\nkernel-modules " + elRunning +
				"\nkernel-modules-core " + elRunning + "\nkernel-modules-extra " + elRunning + "\nkernel-modules-extra-matched " + elRunning + "\n", nil
		}
		return "kernel-core 5.14.0-162.6.1.el9_1 " + uname + " " + older + "\n", nil
	}
	p, err := Kernels(pkgmgr.Options{Ask: rpm}).Missing(t.Context(), older, elRunning)
	if want := []string{"kernel-modules-extra"}; err != nil || !slices.Equal(p.With, want) {
		t.Errorf("got %v, %v, want %v", p.With, err, want)
	}
}

// kernel-uki-virt provides kernel-uname-r too, and rpm may list it first.
func TestUnifiedImageBesideKernelCore(t *testing.T) {
	rpm := func(context.Context, string, ...string) (string, error) {
		return "kernel-uki-virt 5.14.0-427.13.1.el9_4 " + uname + " " + elRunning + "\nkernel-core 5.14.0-427.13.1.el9_4 " + uname + " " + elRunning +
			"\nkernel-uki-virt 5.14.0-503.11.1.el9_5 " + uname + " " + elNewer + "\nkernel-core 5.14.0-503.11.1.el9_5 " + uname + " " + elNewer + "\n", nil
	}
	if p, err := Kernels(pkgmgr.Options{Ask: rpm}).Find(t.Context(), elNewer, elRunning); p.Name != "kernel-core" || err != nil {
		t.Errorf("got %+v, %v", p, err)
	}
}
