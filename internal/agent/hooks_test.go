package agent_test

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/alone"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/host/probe"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// hook installs a hook that logs what it learns, and then runs a script in the configuration folder.
func (h *testHost) hook(folder, script string) {
	dir := filepath.Join(h.folder.Config, folder)
	must(h.t, os.MkdirAll(dir, 0o755))
	must(h.t, os.WriteFile(filepath.Join(dir, "test"), []byte("#!/bin/sh -u\ncd '"+h.folder.Config+"'\necho "+folder+
		` $AFLOAT_ACTION $AFLOAT_ROLLOUT $AFLOAT_ORDER $AFLOAT_TARGET $AFLOAT_PACKAGES_REVERT $(cat "$AFLOAT_PACKAGES_FILE") >>log`+"\n"+script), 0o755))
}

func (h *testHost) hooksLogged(lines ...string) {
	h.t.Helper()
	var got []byte
	polltest.Until(h.t, "the hooks to run", func() bool {
		got, _ = os.ReadFile(filepath.Join(h.folder.Config, "log"))
		return strings.Count(string(got), "\n") >= len(lines)
	})
	if want := strings.Join(lines, "\n") + "\n"; string(got) != want {
		h.t.Errorf("the hooks logged\n%swant\n%s", got, want)
	}
}

func TestHooksKeepTheirChangeAfterARestartAndAnAbort(t *testing.T) {
	p := newPackageHost(t)
	fakes := p.adjust
	p.adjust = func(o *agent.Options) { fakes(o); o.Rotation = nil }
	p.hook("drain.d", "exit 1")
	p.hook("return.d", "")
	p.start()
	p.order(1, false, packages.ThenRestart, web2)
	const change = " packages r1 n1 false web amd64 1 2"
	p.hooksLogged("drain.d" + change)
	p.stop()
	p.start()
	p.hooksLogged("drain.d"+change, "drain.d"+change)
	p.server.order(p.desired(2, ""))
	p.hooksLogged("drain.d"+change, "drain.d"+change, "return.d"+change)
}

func TestHooksRunAgainAfterAPowerCutBeforeTheReboot(t *testing.T) {
	p := newPackageHost(t)
	p.hook("installed.d", "until [ -e go-on ]; do sleep 0.05; done")
	p.start()
	p.order(1, false, packages.ThenReboot, web2)
	const line = "installed.d packages r1 n1 false web amd64 1 2"
	p.hooksLogged(line)
	p.powerCycle()
	p.hooksLogged(line, line)
	if going := p.kernel.Going(t.Context()); going != "" {
		t.Fatalf("%s while the hook runs", going)
	}
	must(t, os.WriteFile(filepath.Join(p.folder.Config, "go-on"), nil, 0o600))
	p.reboots()
	p.done(1)
	p.hooksLogged(line, line)
}

func TestHooksRejectOneUpdate(t *testing.T) {
	p := newPackageHost(t)
	p.hook("installed.d", `$AFLOAT_PACKAGES_REVERT || ! grep ^linux-image "$AFLOAT_PACKAGES_FILE"`)
	p.start()
	p.order(1, false, packages.ThenRestartOrReboot, newKernel, web2)
	left := p.done(1).UpdateResult.LeftOut // a reboot would never end
	if p.has("2", ""); len(left) != 1 || left[0].Packages[0] != newKernel || left[0].Code != reason.PackageInstallFailed {
		t.Errorf("left out: %+v", left)
	}
}

func TestHooksThatAreBrokenBlameNoUpdate(t *testing.T) {
	t.Parallel()
	for name, script := range map[string]string{
		"always fails":    "exit 1",
		"missing program": "$AFLOAT_PACKAGES_REVERT || ./absent",
		"hangs":           "$AFLOAT_PACKAGES_REVERT || sleep 600",
	} {
		t.Run(name, func(t *testing.T) {
			p := newPackageHost(t)
			p.hook("installed.d", script)
			must(t, os.WriteFile(filepath.Join(p.folder.Config, "rotation.json"), []byte(`{"hook_limit": "1s"}`), 0o600))
			p.start()
			p.order(1, false, packages.ThenReboot, newKernel, web2)
			r := p.wait(wire.PhaseFailed, 1, "hook installed.d/test failed")
			if p.has("1", ""); r.Out || r.Code != reason.HookFailed || len(r.UpdateResult.LeftOut) != 1 || r.UpdateResult.LeftOut[0].Code != reason.HookFailed {
				t.Errorf("report is %+v with %+v", r, r.UpdateResult)
			}
		})
	}
}

func TestHooksCannotStopARevert(t *testing.T) {
	p := newPackageHost(t)
	p.hook("installed.d", "! $AFLOAT_PACKAGES_REVERT")
	p.start()
	p.order(1, false, packages.ThenRestart, web2)
	p.done(1)
	p.order(2, true, packages.ThenRestart, web2)
	p.done(2)
	p.has("1", "")
	p.hooksLogged("installed.d packages r1 n1 false web amd64 1 2", "installed.d packages r1 n2 true web amd64 2 1")
}

func TestHooksThatAreRefusedPreventTheDrain(t *testing.T) {
	t.Parallel()
	for _, folder := range []string{"drain.d", "installed.d", "return.d"} {
		t.Run(folder, func(t *testing.T) {
			p := newPackageHost(t)
			p.hook(folder, "")
			refused := filepath.Join(p.folder.Config, folder, "test")
			must(t, os.Chmod(refused, 0o777))
			p.start()
			p.order(1, false, packages.ThenRestart, web2)
			if r := p.wait(wire.PhaseRefused, 1, refused); r.Out {
				t.Fatalf("a drain has begun: %+v", r)
			}
			p.has("1", "")

			must(t, os.Chmod(refused, 0o755))
			p.order(2, false, packages.ThenRestart, web2)
			p.done(2)
			p.has("2", "")
		})
	}
}

func TestHooksThatAreRefusedPreventADrainWithoutAnAction(t *testing.T) {
	p := newPackageHost(t)
	fakes := p.adjust
	p.adjust = func(o *agent.Options) { fakes(o); o.Rotation = nil }
	p.hook("return.d", "")
	must(t, os.Chmod(filepath.Join(p.folder.Config, "return.d", "test"), 0o644))
	p.start()
	d := p.desired(1, "")
	d.Out = true
	p.server.order(d)
	if r := p.wait(wire.PhaseRefused, 1, "return.d/test is not an executable file"); r.Out {
		t.Errorf("the host is drained: %+v", r)
	}
}

// An undo ends although a hook in installed.d fails, so such a hook must not keep a bad update on the host.
func TestHooksThatAreRefusedAfterTheInstallationAllowARevert(t *testing.T) {
	p := newPackageHost(t)
	p.hook("installed.d", "")
	p.start()
	p.order(1, false, packages.ThenRestart, web2)
	p.done(1)
	must(t, os.Chmod(filepath.Join(p.folder.Config, "installed.d", "test"), 0o777))
	p.order(2, true, packages.ThenRestart, web2)
	p.done(2)
	p.has("1", "")
}

// A server does not order a revert again that the host has refused, so the update would stay for good.
func TestHooksThatAreRefusedOnlyDelayARevert(t *testing.T) {
	p := newPackageHost(t)
	p.hook("return.d", "")
	p.start()
	p.order(1, false, packages.ThenRestart, web2)
	p.done(1)
	refused := filepath.Join(p.folder.Config, "return.d", "test")
	must(t, os.Chmod(refused, 0o777))
	p.order(2, true, packages.ThenRestart, web2)
	if r := p.wait(wire.PhaseWaiting, 2, refused); r.Out {
		t.Fatalf("a drain has begun: %+v", r)
	}
	must(t, os.Chmod(refused, 0o755))
	p.done(2)
	p.has("1", "")
}

// realProbes runs the probes in the test's process, and leaves out the built-in ones.
type realProbes struct{ loneChecks }

func (realProbes) Probe(ctx context.Context, config string, once bool) ([]probe.Result, error) {
	return slices.DeleteFunc(probe.Battery(ctx, config, once), func(r probe.Result) bool { return !strings.HasPrefix(r.Name, "probes.d") }), nil
}

func TestHooksInProbesThatAreRefusedStopNoUpdate(t *testing.T) {
	l := newLoneHost(t, web2)
	l.also(func(o *agent.Options) { o.Checks = realProbes{loneChecks{packageChecks{l.Checks, l.packageHost}}} })
	l.hook("probes.d", "")
	refused := filepath.Join(l.folder.Config, "probes.d", "test")
	must(t, os.Chmod(refused, 0o644))

	if out, err := l.run("preflight", "--hooks"); err != nil || !strings.Contains(out, "warning: ") || !strings.Contains(out, refused) {
		t.Errorf("preflight --hooks: %v\n%s", err, out)
	}
	var preview *alone.Preview
	l.ends(func(ctx context.Context, h alone.Host) (_ *alone.Run, err error) {
		if preview, err = h.Preview(ctx, l.request); err != nil {
			return nil, err
		}
		return l.update(ctx, h)
	}, alone.Done, "")
	if len(preview.RefusedHooks) > 0 || !strings.Contains(strings.Join(preview.Warnings, "\n"), refused) {
		t.Errorf("the dry run expects a failure for %q, and warns of %q", preview.RefusedHooks, preview.Warnings)
	}
}
