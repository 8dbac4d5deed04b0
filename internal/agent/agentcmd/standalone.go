package agentcmd

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/pkgdb"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/standalone"
)

var (
	//go:embed afloat-update.service
	updateService string
	//go:embed afloat-update-reboot.service
	rebootService string
	//go:embed afloat-update-resume.service
	resumeService string
)

// installStandalone starts the timer before it turns the other updater off, so that no failure leaves the host with neither.
func (c *commands) installStandalone(cmd *cobra.Command, program string, folder agent.Folder, force bool) error {
	ctx, w := cmd.Context(), output.Messages(cmd)
	if os.Geteuid() != 0 {
		return fmt.Errorf("cannot set up the timer: %w", os.ErrPermission)
	}
	if agent.Joined(c.folder) {
		return problem.WithHint(errors.New("this host has joined a server, which schedules its updates"),
			`run "afloat-agent install --takeover" to replace another updater, or set standalone.fallback-after in agent.yaml`)
	}
	if pkgdb.FormatOf("/") == "" {
		return errors.New("cannot update this host: it has neither apt nor dnf")
	}
	t, err := c.planTakeover(ctx)
	if err != nil {
		return err
	}
	t.print(w)
	if err := cmp.Or(c.checkActs(), t.check(force), thisMachine.CheckSchedule(ctx, t.effective.Schedule)); err != nil {
		return err
	}
	if err := c.proveListing(cmd, t, force); err != nil {
		return err
	}
	if err := setUpLoader(ctx, w); err != nil && !force {
		return problem.WithHint(err, "add --force to update everything except the kernel")
	} else if err != nil {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning:", err)
	}
	for _, step := range []func() error{
		func() error { return c.saveTakeover(w, t) },
		func() error { return c.enablePackages(cmd) },
		func() error { return installUpdateServices(ctx, program, folder) },
		func() error { return c.enableHealthURL(ctx, w, program) },
		func() error { return thisMachine.StartTimers(ctx, t.effective) },
		func() error { return t.turnOff(ctx, w) },
	} {
		if err := step(); err != nil {
			return err
		}
	}
	defer c.offerChecks(cmd)
	return output.Printf(cmd, t, "afloat-update.timer is enabled.\n%sTo see what it will install, run \"afloat-agent update --dry-run\".\n", describeStandalone(t.effective))
}

func (c *commands) checkActs() error {
	if c.settings.Ceiling == fleet.ModeObserve {
		return errors.New(`afloat cannot take over this host's updates, because its ceiling is observe`)
	}
	return nil
}

func describeStandalone(s standalone.Settings) string {
	restarts := "services that run replaced code"
	if !s.Restart {
		restarts = "none"
	}
	reboots := "if needed (window: " + s.Reboot.String() + ")"
	if s.Reboot.Never() {
		reboots = "never; to allow them, set standalone.reboot in agent.yaml and repeat this command"
	}
	updates := string(s.Updates)
	if s.Updates == standalone.OriginUpdates {
		updates = "all from " + humanize.Count(len(s.Origins), "origin")
	}
	return fmt.Sprintf("  Updates:  %s\n  Schedule: %s\n  Restarts: %s\n  Reboots:  %s\n",
		updates, describeSchedule(s), restarts, reboots)
}

func describeSchedule(s standalone.Settings) string {
	events := slices.Clone(s.Schedule)
	for i, event := range events {
		if standalone.OnlyDays(event) { // "Mon and Thu 09:00" would read as one time
			events[i] += " 00:00"
		}
	}
	return strings.Join(events, " and ") + ", plus up to " + humanize.Duration(s.Delay)
}

// bootsOwnKernel reports whether the host's kernel comes from its packages, unlike a container's.
func bootsOwnKernel() bool {
	kernels, _ := filepath.Glob("/lib/modules/*/kernel") // the pattern is valid
	return len(kernels) > 0 && !boot.InContainer("/")
}

// setUpLoader enables trial boots, without which the agent installs no kernel.
func setUpLoader(ctx context.Context, w io.Writer) error {
	if !bootsOwnKernel() {
		return nil
	}
	if err := boot.LoaderOf("/", boot.Here).SetUp(ctx); err != nil {
		return fmt.Errorf("afloat cannot update the kernel, because it cannot set up the boot loader: %w", err)
	}
	_, err := fmt.Fprintln(w, "The boot loader will try a new kernel once and keep the current one as the fallback.")
	return err
}

func installUpdateServices(ctx context.Context, program string, folder agent.Folder) error {
	const resume = "afloat-update-resume.service"
	for name, text := range map[string]string{"afloat-update.service": updateService, "afloat-update-reboot.service": rebootService, resume: resumeService} {
		unit, err := adaptUnit(text, program, folder)
		if err != nil {
			return err
		}
		if _, err := placeAs(name, unit, unitDir, packageDir); err != nil {
			return err
		}
	}
	return thisMachine.Systemctl(ctx, "enable", resume)
}

// stopStandalone removes the timers, and the last result, which nothing would renew.
func (c *commands) stopStandalone(ctx context.Context, root string) error {
	host, notices := thisMachine, c.notices()
	host.Root, notices.Root = root, root
	if notices.Metrics != "" {
		notices.Metrics = filepath.Join(root, notices.Metrics)
	}
	if host.HasTimers() {
		_ = host.Systemctl(ctx, "reset-failed", "afloat-update*.service") // it only tidies the list of failed units
	}
	return errors.Join(host.RemoveTimers(ctx), notices.Clear())
}
