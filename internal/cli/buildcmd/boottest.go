package buildcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/durable"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/builder/build"
	"github.com/afloat-project/afloat/internal/builder/kit"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/lab"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// bootTestSkipReason returns why the boot test is skipped, or "" if it runs. obstacle is what keeps
// it from running, if anything. Only a machine without QEMU may skip the test unasked.
func (f buildFlags) bootTestSkipReason(obstacle error) (string, error) {
	missing, _ := errors.AsType[*lab.MissingError](obstacle)
	switch {
	case f.noBootTest && f.bootTest:
		return "", cmdutil.WithHint(errors.New("--no-boot-test conflicts with --boot-test"), "remove one of the flags; --check implies --boot-test")
	case f.noBootTest:
		return "--no-boot-test", nil
	case obstacle == nil:
		return "", nil
	case missing != nil && missing.Program == lab.QEMU && !f.bootTest:
		return obstacle.Error(), nil
	}
	hints := []string{lab.InstallHint(obstacle)}
	if !f.bootTest {
		hints = append(hints, "pass --no-boot-test to sign the bundle without the test")
	}
	return "", cmdutil.WithHint(fmt.Errorf("cannot run the boot test: %w", obstacle), "%s", strings.TrimPrefix(strings.Join(hints, "; "), "; "))
}

// tryOut tries a draft in QEMU, or notes why not. Meanwhile the module lies beside the output.
// Warnings go to stderr, also with --quiet.
func (j buildJob) tryOut(ctx context.Context, k *kit.Kit, d *build.Draft, out string, tell func(string), stderr io.Writer) error {
	guest, noGuest := lab.FindGuestHelper()
	obstacle := cmp.Or(lab.BootTestable(), noGuest)
	why, err := j.flags.bootTestSkipReason(obstacle)
	if err != nil {
		return err
	}
	if why != "" {
		if j.flags.noBootTest {
			tell("skipping the boot test: " + why)
		} else {
			fmt.Fprintf(stderr, "warning: skipping the boot test of %s: %s (%s)\n", out, why, lab.InstallHint(obstacle))
		}
		d.Manifest.Evidence.BootTest = bundle.BootTestNotRun(why)
		return nil
	}
	draft := strings.TrimSuffix(out, ".afloat") + ".draft.ko"
	if err := durable.Write(draft, d.Module, 0o644); err != nil {
		return err
	}
	step := "boot-testing " + draft + " on " + k.Release() + " in QEMU"
	if !j.flags.bootTest {
		step += " (skip with --no-boot-test)"
	}
	tell(step)
	untested, err := bootTest(ctx, k, d, guest, j.check, j.replaces)
	if err != nil {
		return err
	}
	for _, u := range untested {
		fmt.Fprintf(stderr, "warning: the boot test of %s is incomplete: module %v\n", out, u)
	}
	return os.Remove(draft)
}

// bootTest takes a draft through its life on its own kernel in QEMU, and adds
// what was seen to its evidence. A live patch that fails is a *lab.BootTestError.
// It returns the patched modules that the guest could not load.
func bootTest(ctx context.Context, k *kit.Kit, d *build.Draft, guest string, check []byte, replaces []*bundle.Bundle) ([]*lab.InsertError, error) {
	earlier := replaces[:min(len(replaces), lab.MaxEarlier)]
	report, err := lab.BootTest{
		Kernel: lab.KernelOf(k), Guest: guest,
		Patch: &bundle.Bundle{Manifest: d.Manifest, Payload: d.Module}, Check: check,
		Targets: patchedModules(d), Functions: len(d.Manifest.Functions), Earlier: earlier,
	}.Run(ctx)
	if _, failed := errors.AsType[*lab.BootTestError](err); failed {
		return nil, fmt.Errorf("the bundle was not signed: %w", err)
	}
	if err != nil {
		return nil, err
	}
	e := &d.Manifest.Evidence
	e.BootTest, e.LoadMS = bootSentences(k.Release(), report, check != nil), report.Lives[0].Load.Milliseconds()
	for _, b := range earlier {
		e.BootTest = append(e.BootTest, "the patch replaced "+b.Manifest.Name+", and was reverted to it")
	}
	return report.Unusable, nil
}

// patchedModules lists the modules of the kernel that the live patch changes.
func patchedModules(d *build.Draft) []string {
	return slices.DeleteFunc(d.Manifest.Targets(), func(name string) bool { return name == "vmlinux" })
}

// bootSentences says what a boot test that went well saw.
func bootSentences(release string, r lab.BootReport, checked bool) []string {
	first := r.Lives[0]
	said := []string{
		fmt.Sprintf("%s in QEMU loaded the module, ended its transition, and took it off again without a kernel warning; %.1f s with the boot",
			release, r.Took.Seconds()),
		fmt.Sprintf("loading took %.2f s and the transition %.2f s, without hardware virtualisation; %s redirected; files, sockets, processes, timers, modules, /proc and /sys in use before, meanwhile and after",
			first.Load.Seconds(), first.Transition.Seconds(), humanize.Count(first.Redirected, "function")),
	}
	if checked {
		said = append(said, "the author's check script passed while the live patch was in effect")
	}
	if len(r.Loaded) > 0 {
		said = append(said, "patched modules in the test: "+strings.Join(r.Loaded, ", "))
	}
	for _, name := range r.Late {
		said = append(said, "module "+name+" was also loaded after the live patch, and patched then")
	}
	for _, u := range r.Unusable {
		said = append(said, "the guest has no use for module "+u.Module+", so that its functions were not redirected; any callbacks for it did not run")
	}
	return said
}
