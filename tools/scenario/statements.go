package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/sim"
)

const maxHosts = 10_000

func parseDuration(text string) (time.Duration, error) {
	d, err := humanize.ParseDuration(text)
	if err == nil && (d < 0 || d > forever) {
		err = fmt.Errorf("the duration %s is not between 0 and %dd", text, forever/day)
	}
	return d, err
}

// parseDelay is parseDuration for a time that has to pass on the clock.
func (r *runner) parseDelay(text string) (time.Duration, error) {
	d, err := parseDuration(text)
	if err == nil && r.now().Sub(start)+d >= forever {
		err = fmt.Errorf("a script must end within %dd", forever/day)
	}
	return d, err
}

func checkGlob(glob string) error {
	if _, err := path.Match(glob, ""); err != nil {
		return fmt.Errorf("invalid glob %q: %w", glob, err)
	}
	return nil
}

// each calls do for the hosts that match a glob. No match is an error, because the line would do nothing.
func (r *runner) each(glob string, do func(i int)) error {
	err := cmp.Or(checkGlob(glob), fmt.Errorf("no host matches %q", glob))
	for i, h := range r.hosts {
		if sim.Match(glob, h.name) && !h.destroyed {
			do(i)
			err = nil
		}
	}
	return err
}

func (r *runner) wakeAll() {
	for i := range r.hosts {
		r.agents.Wake(i)
	}
}

func (r *runner) join(ctx context.Context, l line) error { return r.joinFor(ctx, l, 0) }

func (r *runner) joinEphemeral(ctx context.Context, l line) error {
	offline, err := parseDuration(l.args[2])
	if err != nil || offline == 0 {
		return cmp.Or(err, errors.New("the time that the hosts may be offline must not be 0"))
	}
	return r.joinFor(ctx, line{args: slices.Delete(l.args, 2, 3)}, offline)
}

func (r *runner) joinFor(ctx context.Context, l line, ephemeral time.Duration) error {
	n, err := strconv.Atoi(l.args[1])
	if err != nil || n < 1 || n > maxHosts-len(r.hosts) {
		return fmt.Errorf("%q is not a number of hosts between 1 and %d", l.args[1], maxHosts-len(r.hosts))
	}
	o := enrol.TokenOptions{Labels: fleet.Labels{}, Ephemeral: ephemeral}
	for pair := range strings.FieldsFuncSeq(l.arg(2, ""), func(c rune) bool { return c == ',' }) {
		key, value, found := strings.Cut(pair, "=")
		if !found {
			return fmt.Errorf("%q is not a label such as env=prod", pair)
		}
		o.Labels[key] = value
	}
	prefix, names := l.args[0], make([]string, n)
	for i := range names {
		r.joined[prefix]++
		names[i] = fmt.Sprintf("%s-%d", prefix, r.joined[prefix])
	}
	end := r.now().Add(time.Minute)
	if err := r.world.join(ctx, names, o); err != nil {
		return err
	}
	return r.waitUntil(ctx, end)
}

func (r *runner) publish(ctx context.Context, l line, security bool) error {
	release := sim.Release{Package: packages.Package{Name: l.args[0], Arch: platform.Arch, Version: l.args[1]},
		Base: baseVersion, Security: security, Hosts: l.arg(2, "*"), At: r.now()}
	if err := cmp.Or(release.Validate(), checkGlob(release.Hosts)); err != nil {
		return err
	}
	r.repository.Publish(release)
	r.wakeAll()
	return r.waitUntil(ctx, r.now().Add(time.Minute))
}

func (r *runner) drop(_ context.Context, l line) error {
	if l.arg(2, "off") != "off" {
		return fmt.Errorf(`%q follows the version; only "off" may`, l.args[2])
	}
	if !r.repository.Drop(l.args[0], l.args[1], len(l.args) == 2) {
		return fmt.Errorf("%s %s was not published, or has no successor", l.args[0], l.args[1])
	}
	return nil
}

// changeFaults edits the package faults of the hosts that match a glob.
func (r *runner) changeFaults(glob string, edit func(*sim.PackageFaults)) error {
	return r.eachMachine(glob, func(agents *sim.Agents, i int) {
		f := agents.PackageFaults(i)
		edit(&f)
		agents.SetPackageFaults(i, f)
	})
}

func (r *runner) flag(_ context.Context, l line) error {
	if l.arg(2, "off") != "off" {
		return fmt.Errorf(`%q follows the flag; only "off" may`, l.args[2])
	}
	on := len(l.args) == 2
	held, holds := strings.CutPrefix(l.args[1], "holds-")
	var edit func(*sim.PackageFaults)
	switch flag := l.args[1]; {
	case flag == "disk-full":
		edit = func(f *sim.PackageFaults) { f.DiskFull = on }
	case flag == "latent-fault":
		edit = func(f *sim.PackageFaults) { f.Latent = on }
	case flag == "install-fails":
		edit = func(f *sim.PackageFaults) { f.InstallFails = on }
	case flag == "hook-fails":
		edit = func(f *sim.PackageFaults) { f.HookFails = on }
	case flag == "misconfigured":
		edit = func(f *sim.PackageFaults) { f.Misconfigured = on }
	case flag == "released":
		edit = func(f *sim.PackageFaults) { f.Released = on }
	case flag == "undo-fails":
		edit = func(f *sim.PackageFaults) { f.UndoFails = on }
	case flag == "service-down":
		edit = func(f *sim.PackageFaults) { f.ServiceDown = on }
	case flag == "checks-off":
		edit = func(f *sim.PackageFaults) { f.ChecksOff = on }
	case flag == "checks-unknown":
		edit = func(f *sim.PackageFaults) { f.ChecksUnknown = on }
	case flag == "stale" && on: // a release of this same moment comes too late
		edit = func(f *sim.PackageFaults) { f.StaleSince = cmp.Or(f.StaleSince, r.now().Add(-1)) }
	case flag == "stale":
		edit = func(f *sim.PackageFaults) { f.StaleSince = time.Time{} }
	case flag == "lazy-lists" && on:
		edit = func(f *sim.PackageFaults) { f.ListedAt = r.now().Add(-1) }
	case flag == "lazy-lists":
		edit = func(f *sim.PackageFaults) { f.ListedAt = time.Time{} }
	case flag == "firmware-only":
		edit = func(f *sim.PackageFaults) { f.FirmwareOnly = on }
	case flag == "no-watchdog":
		edit = func(f *sim.PackageFaults) { f.NoWatchdog = on }
	case flag == "no-refresh":
		edit = func(f *sim.PackageFaults) { f.NoRefresh = on }
	case flag == "refresh-hangs":
		edit = func(f *sim.PackageFaults) { f.RefreshHangs = on }
	case holds && packages.CheckName(held) == nil:
		edit = func(f *sim.PackageFaults) {
			if f.Held = slices.DeleteFunc(f.Held, func(name string) bool { return name == held }); on {
				f.Held = append(f.Held, held)
			}
		}
	default:
		return fmt.Errorf("unknown flag %q; use disk-full, stale, lazy-lists, no-refresh, refresh-hangs, install-fails, hook-fails, undo-fails, misconfigured, released, latent-fault, service-down, checks-off, checks-unknown, firmware-only, no-watchdog or holds-NAME", flag)
	}
	return r.changeFaults(l.args[0], edit)
}

func (r *runner) lag(_ context.Context, l line) error {
	lag, err := parseDuration(l.args[1])
	if err != nil {
		return err
	}
	return r.changeFaults(l.args[0], func(f *sim.PackageFaults) { f.Lag = lag })
}

func (r *runner) put(_ context.Context, l line) error {
	if err := cmp.Or(packages.CheckName(l.args[1]), packages.CheckVersion(l.args[2])); err != nil {
		return err
	}
	return r.eachMachine(l.args[0], func(agents *sim.Agents, i int) { agents.Put(i, l.args[1], l.args[2]) })
}

func (r *runner) switchOff(l line, orderly bool) error {
	lasts, err := parseDuration(l.arg(1, forever.String()))
	if err != nil {
		return err
	}
	return r.eachMachine(l.args[0], func(agents *sim.Agents, i int) {
		if r.audits(agents) && agents.Online(i) {
			r.auditor.wentDown(i, orderly)
		}
		if orderly {
			agents.ShutDown(i, lasts)
		} else {
			agents.PowerOff(i, lasts)
		}
	})
}

func (r *runner) restart(ctx context.Context, l line) error {
	down, err := r.parseDelay(l.arg(0, "0s"))
	if err != nil {
		return err
	}
	if err = r.world.restart(ctx, down); err == nil && r.comparer != nil {
		r.comparer.restarted()
	}
	return err
}

func (r *runner) wait(ctx context.Context, l line) error {
	d, err := r.parseDelay(l.args[0])
	if err != nil {
		return err
	}
	return r.waitUntil(ctx, r.now().Add(d))
}

const untilLayout = "2006-01-02T15:04"

func (r *runner) until(ctx context.Context, l line) error {
	end, err := time.Parse(untilLayout, l.args[0])
	if err != nil || end.Sub(start) >= forever {
		return fmt.Errorf("%q is not a time such as %s within %dd of it", l.args[0], start.Format(untilLayout), forever/day)
	}
	return r.waitUntil(ctx, end)
}

// countVersions counts the online hosts by PREFIX:VERSION.
func (r *runner) countVersions(name string) map[string]int {
	count := r.countBy(func(i int) string { return cmp.Or(r.agents.Updated(i, name), baseVersion) })
	for i, h := range r.lone.hosts {
		if prefix, _, _ := strings.Cut(h.name, "-"); r.lone.agents.Online(i) {
			count[prefix+":"+cmp.Or(r.lone.agents.Updated(i, name), baseVersion)]++
		}
	}
	return count
}

func (r *runner) versions(_ context.Context, l line) error {
	return r.say(fmt.Sprint(l.args[0], " ", r.countVersions(l.args[0])))
}

func (r *runner) apply(ctx context.Context, l line) error {
	if _, err := exec.LookPath("afloat"); err != nil {
		return fmt.Errorf("%w; run \"make build\", and add bin to PATH", err)
	}
	if err := r.say("apply " + l.text); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(r.dir, "p.yaml"), []byte(l.text), 0o644); err != nil {
		return err
	}
	err := r.command(ctx, `afloat apply "$STATE/p.yaml"`)
	switch {
	case err != nil || r.auditor == nil:
		return err
	case r.exit != 0:
		return r.fail("the policy was not stored: %s", r.output)
	}
	return r.auditor.readPolicies(ctx)
}

func (r *runner) shell(ctx context.Context, l line) error {
	if err := r.say("$ " + l.text); err != nil {
		return err
	}
	return r.command(ctx, l.text)
}

// maxOutput is how much of a command's output expectations can see, in bytes.
const maxOutput = 16 << 20

// firstBytes keeps the start of what is written to it.
type firstBytes []byte

func (b *firstBytes) Write(p []byte) (int, error) {
	*b = append(*b, p[:min(len(p), maxOutput-len(*b))]...)
	return len(p), nil
}

// environment is that of a command.
func (w *world) environment() []string {
	return append(os.Environ(), "AFLOAT_SOCKET="+w.server.socket, "STATE="+w.dir, "METRICS="+w.server.JoinAt()+"/metrics",
		cmdutil.EnvNow+"="+w.now().Format(time.RFC3339Nano))
}

// command runs a shell command while the clock stands still. Its failure is printed, and is no error.
func (r *runner) command(ctx context.Context, text string) error {
	return r.operate(ctx, func() error {
		if err := r.server.RecordExposure(ctx); err != nil {
			return err
		}
		var output firstBytes
		cmd := exec.CommandContext(ctx, "bash", "-c", text)
		cmd.Env = r.environment()
		cmd.Stdout = io.MultiWriter(r.out, &output)
		cmd.Stderr = cmd.Stdout
		err := runProgram(ctx, cmd)
		r.output, r.exit = string(output), exitCode(err)
		if _, failed := errors.AsType[exitError](err); failed {
			_, err = fmt.Fprintln(r.out, "[", err, "]")
		}
		return err
	})
}

func (r *runner) setRole(_ context.Context, l line) error {
	role := l.args[1]
	if role != fleet.RoleActive && role != fleet.RolePassive {
		return fmt.Errorf("unknown role %q; use active or passive", role)
	}
	return r.each(l.args[0], func(i int) { r.agents.SetRole(i, role) })
}
