package agentcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/takeover"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/standalone"
)

var thisMachine = takeover.Host{Root: "/", Run: boot.Here}

// takeoverPlan is the document of install --standalone.
type takeoverPlan struct {
	*takeover.Plan
	// Settings is the new content of takeover.yaml, or "" if that file stays as it is.
	Settings string `json:"settings"`

	path      string
	effective standalone.Settings
}

// planTakeover translates an updater's settings only once, because the administrator may edit them afterwards.
func (c *commands) planTakeover(ctx context.Context) (t takeoverPlan, err error) {
	t.path, t.effective = c.settings.ImportedPath(), c.settings.Standalone
	if t.Plan, err = thisMachine.Inspect(ctx); err != nil {
		return t, err
	}
	if thisMachine.TakenOver() && !t.Active {
		t.Notes, t.Blockers = nil, nil
		return t, nil
	}
	if text := t.YAML(); text != nil {
		t.Settings = string(text)
		t.effective, err = c.settings.WithImported(text)
	}
	return t, err
}

func (t takeoverPlan) print(w io.Writer) {
	section := func(heading, text string) {
		if text != "" {
			fmt.Fprintf(w, "%s:\n  %s\n", heading, strings.ReplaceAll(strings.TrimSpace(text), "\n", "\n  "))
		}
	}
	section("Settings of "+cmp.Or(t.Updater, "needrestart")+", for "+t.path, t.Settings)
	section("Not translated", strings.Join(t.Notes, "\n"))
	section("Not translated, and changes which updates are installed or when", strings.Join(t.Blockers, "\n"))
}

func (t takeoverPlan) check(force bool) error {
	if len(t.Blockers) == 0 || force {
		return nil
	}
	return problem.WithHint(fmt.Errorf("cannot take over from %s, which stays as it is: %s", t.Updater, t.Blockers[0]),
		`change that setting; or write its equivalent in agent.yaml, and add --force to "afloat-agent install"`)
}

// proveListing returns an error unless afloat can list this host's updates. It only warns with force, and
// if the other updater is off or has no package lists either.
func (c *commands) proveListing(cmd *cobra.Command, t takeoverPlan, force bool) error {
	err := c.listUpdates(cmd)
	switch {
	case err == nil:
	case force, !t.Active, errors.Is(err, pkgmgr.ErrNoLists):
		fmt.Fprintln(cmd.ErrOrStderr(), "warning: afloat cannot update this host yet:", err)
	default:
		return problem.WithHint(fmt.Errorf("cannot take over from %s, which stays as it is: %w", t.Updater, err), "repair that, and repeat the command")
	}
	return nil
}

func (c *commands) listUpdates(cmd *cobra.Command) error {
	ctx := cmd.Context()
	if !thisMachine.Booted() { // an image gets its bus and its lists later
		return nil
	}
	if _, err := boot.PackageManager(ctx, "true"); err != nil {
		return fmt.Errorf("afloat runs the package manager through systemd, which needs a running D-Bus (install dbus): %w", err)
	}
	o, err := c.options(cmd)
	if err != nil || o.Packages == nil {
		return err
	}
	briefly, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	if err := o.Packages.RefreshNow(briefly); err != nil { // one dead archive does not keep the others' updates out
		fmt.Fprintln(cmd.ErrOrStderr(), "warning: cannot refresh the package lists:", err)
	}
	if _, _, err = o.Packages.ListNow(ctx); err != nil {
		return fmt.Errorf("cannot list updates: %w", err)
	}
	return nil
}

func (c *commands) saveTakeover(w io.Writer, t takeoverPlan) error {
	if t.Settings == "" {
		return nil
	}
	backup, err := c.settings.SaveImported([]byte(t.Settings))
	if backup != "" {
		fmt.Fprintf(w, "The settings of an earlier takeover are now in %s.\n", backup)
	}
	return err
}

func (t takeoverPlan) turnOff(ctx context.Context, w io.Writer) error {
	if err := thisMachine.TurnOff(ctx, t.Plan); err != nil {
		return fmt.Errorf("turn off %s: %w", t.Updater, err)
	}
	if t.Active {
		fmt.Fprintf(w, "%s is turned off. Removing afloat-agent, or \"afloat-agent hand-back\", turns it on again.\n", t.Updater)
	}
	return nil
}

func (c *commands) printTakeover(cmd *cobra.Command, force bool) error {
	t, err := c.planTakeover(cmd.Context())
	if err != nil {
		return err
	}
	t.print(output.Messages(cmd))
	return cmp.Or(output.Printf(cmd, t, "Without a server, this host would use:\n%s", describeStandalone(t.effective)), t.check(force))
}

const untilAPolicyRuns = "This host now gets updates only from the server. Make sure that it is in act mode, and that a policy selects it."

// takeOverForServer replaces the other updater of a host that has joined. The agent must restart afterwards.
func (c *commands) takeOverForServer(cmd *cobra.Command, force bool) error {
	if !agent.Joined(c.folder) {
		return problem.WithHint(errors.New("this host has not joined a server, so nothing would update it"), "use --standalone, or join first")
	}
	t, err := c.planTakeover(cmd.Context())
	if err != nil {
		return err
	}
	w := output.Messages(cmd)
	t.print(w)
	if err := cmp.Or(c.checkActs(), t.check(force)); err != nil {
		return err
	}
	if err := c.proveListing(cmd, t, force); err != nil {
		return err
	}
	if err := c.saveTakeover(w, t); err != nil {
		return err
	}
	if err := c.enablePackages(cmd); err != nil {
		return err
	}
	if err := t.turnOff(cmd.Context(), w); err != nil || !t.Active {
		return err
	}
	_, err = fmt.Fprintln(w, "Rollouts obey the exclusions. The section standalone applies only to the fallback.\n"+untilAPolicyRuns)
	return err
}

func warnWithoutKernelUpdates(cmd *cobra.Command) {
	if bootsOwnKernel() && boot.LoaderOf("/", boot.Here).Able() != nil {
		fmt.Fprintln(cmd.ErrOrStderr(), `warning: afloat installs no kernel on this host until you run "afloat-agent install --reboots"`)
	}
}

func (c *commands) handBack() *cobra.Command {
	host := thisMachine
	cmd := &cobra.Command{
		Use:   "hand-back",
		Short: "Stop afloat's update timer, and turn the previous updater on again",
		Long: `Undo "afloat-agent install --standalone" or --takeover. Remove afloat's timers, and turn
on exactly what the takeover turned off. The settings and the history stay.

A host without a server boots its newest kernel again, as after "afloat-agent unpin".
The previous updater also installs versions that afloat has blocked.
Removing the agent's package runs this command.`,
		Example: `  afloat-agent hand-back`,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_ = c.settings.Load() // only for the path of the metrics; removal must work with a broken file
			ctx, timers, takenOver := cmd.Context(), host.HasTimers(), host.TakenOver()
			err := errors.Join(host.Restore(ctx), c.stopStandalone(ctx, host.Root))
			if timers && bootsOwnKernel() { // nothing would move the default to a new kernel
				_, pinned := boot.LoaderOf(host.Root, boot.Here).Unpin(ctx)
				err = errors.Join(err, pinned)
			}
			if err != nil {
				return fmt.Errorf("hand back the updates: %w", err)
			}
			if timers && host.Root == "/" && host.ActiveUpdater(ctx) == "" {
				fmt.Fprintln(cmd.ErrOrStderr(), "warning: neither unattended-upgrades nor dnf-automatic is on, so no timer updates this host now")
			}
			doc, message := output.Change{Kind: "takeover", Result: "removed"}, "afloat's timer is off, and any previous updater is as it was before the takeover."
			if !takenOver && !timers {
				doc.Result, message = "unchanged", "afloat has no timer on this host, and has replaced no updater."
			}
			return output.Printf(cmd, doc, "%s\n", message)
		},
	}
	cmd.Flags().StringVar(&host.Root, "root", "/", "mount point of the host's root file system, for use from a rescue system")
	return output.AddFlags(cmd)
}
