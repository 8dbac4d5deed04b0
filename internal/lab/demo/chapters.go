package demo

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/examples"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/lab"
)

const (
	goodPatch = "proc-version.patch"
	badPatch  = "proc-kmsg-oops.patch"
	goodName  = "demo-version"
	badName   = "demo-kmsg"
	// labDir is the lab's folder inside the demo's own.
	labDir = "lab"
	// proofLine is what the fix makes the kernel say in /proc/version.
	proofLine = "patched while running"
)

// prepare has everything at hand before any load starts: kit, key, both bundles.
func (p *play) prepare(ctx context.Context) error {
	if err := os.MkdirAll(p.Dir, 0o755); err != nil {
		return fmt.Errorf("create demo directory: %w", err)
	}
	if err := p.pickKernel(ctx); err != nil {
		return err
	}
	p.step("Download the kernel's kit", "A kit is the source, configuration and compiler of one exact kernel. The first download takes a few minutes.")
	if err := p.run(ctx, "kernel", "fetch", p.Kernel); err != nil {
		return err
	}
	p.shown("afloat can now build patches for %s.", p.Kernel)
	p.step("Build two live patches", "A live patch changes a running kernel without a reboot. afloat compiles it from a source diff\n"+
		"into a bundle, a signed file. First create the signing key: hosts load only bundles that it signed.")
	if err := p.run(ctx, "publisher", "keygen", "-o", "publisher"); err != nil {
		return err
	}
	good, err := p.example(goodPatch)
	if err != nil {
		return err
	}
	bad, err := p.example(badPatch)
	if err != nil {
		return err
	}
	if err := p.buildBundle(ctx, goodName, good); err != nil {
		return err
	}
	// Cumulative: the second replaces the first, so it holds both diffs.
	if err := p.buildBundle(ctx, badName, good, bad); err != nil {
		return err
	}
	p.shown("%s is the good patch: it adds a line to /proc/version.\n   %s has the same change plus a bug: opening /proc/kmsg causes a kernel error (an oops).", goodName, badName)
	return nil
}

func (p *play) buildBundle(ctx context.Context, name string, diffs ...string) error {
	args := append([]string{"bundle", "build", "--kernel", p.Kernel, "--key", "publisher", "--name", name,
		"--no-boot-test", "-o", name + ".afloat"}, diffs...)
	return p.run(ctx, args...)
}

// example writes one of the example patches beside the bundles, to be read there.
func (p *play) example(name string) (string, error) {
	diff, err := examples.Patches.ReadFile(name)
	if err != nil {
		return "", fmt.Errorf("read example: %w", err)
	}
	path := p.file(name)
	if err := os.WriteFile(path, diff, 0o644); err != nil {
		return "", fmt.Errorf("write example: %w", err)
	}
	return name, nil
}

var plainKernel = regexp.MustCompile(`^debian:6\.1\.0-\d+-amd64$`)

// pickKernel takes the newest 6.1 that the archive offers, unless one was given.
func (p *play) pickKernel(ctx context.Context) error {
	if p.Kernel != "" {
		return nil
	}
	var offered []struct {
		Kernel string `json:"kernel"`
	}
	if err := p.ask(ctx, &offered, "kernel", "list", "--archive"); err != nil {
		return err
	}
	for _, o := range offered { // oldest first
		if plainKernel.MatchString(o.Kernel) {
			p.Kernel = o.Kernel
		}
	}
	if p.Kernel == "" {
		return errors.New("the Debian archive has no kernel 6.1.0-N-amd64: give one with --kernel")
	}
	return nil
}

// fleet boots the guests, lets them join, and raises them to act.
func (p *play) fleet(ctx context.Context) error {
	p.step("Start a small fleet", "Boot %d virtual machines behind a load balancer. Each runs a web service and the afloat agent,\n"+
		"which connects to an afloat server.", p.Hosts)
	start := time.Now()
	if err := p.run(ctx, "lab", "up", "--dir", labDir, "--hosts", fmt.Sprint(p.Hosts), "--kernel", p.Kernel,
		"--publisher-key", "publisher.pub", "--mode", "observe"); err != nil {
		return err
	}
	l, err := lab.Open(p.file(labDir))
	if err != nil {
		return err
	}
	p.lab = l
	if err := p.fitToMachine(ctx, time.Since(start)); err != nil {
		return err
	}
	p.shell.env = append(p.shell.env, "AFLOAT_SOCKET="+l.ServerSocket())
	if err := until(ctx, p.slow.stretch(time.Minute), "hosts to report", func() (bool, error) {
		err := p.refreshHosts(ctx)
		return err == nil && reported(p.hosts) == p.Hosts, err
	}); err != nil {
		return err
	}
	p.say("New hosts only report their state. Allow them to apply patches, and upload both bundles to the server.")
	if err := p.run(ctx, "host", "mode", "act", "--all"); err != nil {
		return err
	}
	if err := until(ctx, p.slow.stretch(time.Minute), "hosts to switch to act mode", func() (bool, error) {
		err := p.refreshHosts(ctx)
		return err == nil && acting(p.hosts) == p.Hosts, err
	}); err != nil {
		return err
	}
	if err := p.run(ctx, "bundle", "add", goodName+".afloat", badName+".afloat"); err != nil {
		return err
	}
	if _, err := p.exec(ctx, "host", "list"); err != nil {
		return err
	}
	p.shown("All %d hosts are connected, and none has a live patch yet.", p.Hosts)
	return nil
}

// fitToMachine sets the load and the time limits by how long the fleet took to boot.
func (p *play) fitToMachine(ctx context.Context, boot time.Duration) error {
	p.slow = slowdownOf(boot)
	p.Options = p.slow.fit(p.Options)
	if p.slow == 1 {
		return nil
	}
	p.say("The boot took %s, so this machine is slow or busy. The demo waits %d times as long: a request fails after %s.",
		humanize.Rounded(boot), p.slow, humanize.Duration(p.slow.requestTimeout()))
	return p.lab.Proxy().Stretch(ctx, int(p.slow))
}

// client returns a client of the lab's server, for the queries that the demo does not show.
func (p *play) client() *api.Client { return api.NewSocketClient(p.lab.ServerSocket()) }

func (p *play) refreshHosts(ctx context.Context) (err error) {
	p.hosts, err = p.client().Hosts(ctx, "")
	return err
}

func reported(hosts []api.Host) (n int) {
	for _, h := range hosts {
		if h.Report != nil {
			n++
		}
	}
	return n
}

func acting(hosts []api.Host) (n int) {
	for _, h := range hosts {
		if h.Report != nil && h.Report.Mode == "act" {
			n++
		}
	}
	return n
}

// startLoad runs the meter until stop, which puts its counts into the result.
func (p *play) startLoad(ctx context.Context) (stop func() error, err error) {
	meter := p.lab.Meter(p.Rate)
	meter.Timeout = p.slow.requestTimeout()
	ctx, cancel := context.WithCancel(ctx)
	type outcome struct {
		load lab.Load
		err  error
	}
	done := make(chan outcome, 1) // one result, taken by stop
	go func() {
		load, err := meter.Run(ctx, 0)
		done <- outcome{load, err}
	}()
	p.meter = meter
	return func() error {
		cancel()
		o := <-done
		p.result.Requests, p.result.Failed = o.load.Requests, o.load.Failed
		p.shown("Over the whole demo, %s.", describeLoad(o.load))
		return o.err
	}, nil
}

func describeLoad(l lab.Load) string {
	text := fmt.Sprintf("%d of %d requests failed", l.Failed, l.Requests)
	if l.Failed > 0 {
		return text + " (" + l.Kinds() + ")"
	}
	return text + ", and the slowest took " + humanize.Rounded(l.Max)
}

// goodFix rolls the fix out and looks on each host whether the new code runs.
func (p *play) goodFix(ctx context.Context) error {
	p.step("Roll out the good patch", "A rollout patches hosts in groups called waves. The first wave is one host, the canary.\n"+
		"After each wave, afloat watches the patched hosts for a while (the soak) before it continues.")
	p.say("$ cat %s.yaml\n  %s", goodName, strings.ReplaceAll(strings.TrimSpace(goodPolicy()), "\n", "\n  "))
	id, err := p.rollout(ctx, goodPolicy())
	if err != nil {
		return err
	}
	if p.Break == BreakCut {
		p.say("(--break cut: disconnecting h%d from the network)", p.Hosts)
		if err := p.lab.Hosts()[p.Hosts-1].Cut(ctx); err != nil {
			return err
		}
	}
	if err := p.watch(ctx, p.client(), id); err != nil {
		return err
	}
	p.say("Now read /proc/version on each host, to see that the new code is running.")
	for _, h := range p.lab.Hosts() {
		out, err := p.exec(ctx, "lab", "exec", "--dir", labDir, h.Name, "--", "grep", proofLine, "/proc/version")
		if err == nil && strings.Contains(out, proofLine) {
			p.result.Patched++
		}
	}
	p.shown("%d/%d hosts run the patch, without a reboot. So far, %s.", p.result.Patched, p.Hosts, describeLoad(p.meter.Snapshot()))
	if err := p.refreshHosts(ctx); err != nil {
		return err
	}
	p.result.ApplyP50 = applyP50(p.hosts)
	return nil
}
