package agentcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/base/flags"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// localResult is the document of apply and revert.
type localResult struct {
	Phase  wire.Phase `json:"phase"`
	Reason string     `json:"reason"`
	// Partial is that of wire.LivePatch.
	Partial string `json:"partial,omitempty"`
}

func (c *commands) apply() *cobra.Command {
	var path string
	var limit time.Duration
	cmd := &cobra.Command{
		Use:   "apply --bundle FILE",
		Short: "Apply a live patch from a bundle file, without the server",
		Long: `Apply a live patch from a bundle file, without the server.

The same checks apply as in a rollout. The bundle needs a trusted signature and must
match the running kernel. It is refused if the stop file exists, or if the host has a
live patch that afloat did not load.

The patch stays until the server sends this host a new order. On a host without a
server, the command starts the agent's service. That watches the patch, goes back to
the previous one after a crash, and loads it again after a boot.`,
		Example: `  afloat-agent apply --bundle fix.afloat`,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			agent.TuneApply()
			file, err := input.Bytes(path, bundle.MaxFile)
			if err != nil {
				return fmt.Errorf("read bundle: %w", err)
			}
			l, err := c.local(cmd)
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), limit)
			defer cancel()
			if err := l.Choose(ctx, file); err != nil {
				return err
			}
			if err := c.startWatching(cmd); err != nil {
				fmt.Fprintln(cmd.ErrOrStderr(), "warning:", err)
			}
			a, err := l.AwaitApplied(ctx, bundle.DigestOf(file), progress(output.Messages(cmd)))
			if err != nil {
				return err
			}
			partial := l.Partial()
			if partial != "" {
				fmt.Fprintln(output.Messages(cmd), "warning: the fix is partial: "+partial)
			}
			return output.Printf(cmd, localResult{a.Phase, a.Reason, partial}, "%s: %s\n", a.Phase, a.Reason)
		},
	}
	cmd.Flags().StringVar(&path, "bundle", "", "bundle file to apply")
	flags.DurationVar(cmd.Flags(), &limit, "timeout", 3*time.Minute, "how long to wait for the result")
	_ = cmd.MarkFlagRequired("bundle")
	return output.AddFlags(cmd)
}

func (c *commands) revert() *cobra.Command {
	var limit time.Duration
	cmd := &cobra.Command{
		Use:   "revert",
		Short: "Revert afloat's live patches on this host, without the server",
		Long: `Revert all live patches that afloat loaded on this host. They stay reverted until the
server sends this host a new order.

This works without the server, the network or a running agent. It also works in
observe mode and while the stop file exists.

A vendor's live patch stays. Revert its rollout, or use the vendor's own tool.`,
		Example: `  afloat-agent revert`,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, err := c.rescue(cmd)
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), limit)
			defer cancel()
			a, err := l.Revert(ctx, progress(output.Messages(cmd)))
			if err != nil {
				return err
			}
			return output.Printf(cmd, localResult{Phase: a.Phase, Reason: a.Reason}, "No afloat live patch is applied on this host.\n")
		},
	}
	flags.DurationVar(cmd.Flags(), &limit, "timeout", 3*time.Minute, "how long to wait for the result")
	return output.AddFlags(cmd)
}

func (c *commands) anew() *cobra.Command {
	return output.AddFlags(&cobra.Command{
		Use:   "reset-epoch",
		Short: "Accept the server's next order even if it looks outdated",
		Long: `Accept the server's next order even if it looks outdated.

The agent refuses an order whose epoch (leader number) or generation (order number)
is lower than one it has accepted. Run this command if the host refuses orders after
the server was restored from an old backup, or after its stolen key was used.

The agent trusts the next order that is signed with the server's key. First make sure
that the host can reach only the legitimate server.`,
		Example: `  afloat-agent reset-epoch`,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := disk.BeginAnew(cmd.Context(), c.folder.State); err != nil {
				return err
			}
			return output.Printf(cmd, output.Change{Kind: "epoch", Result: "reset"}, "The agent will accept the server's next order regardless of its epoch and generation.\n")
		},
	})
}

func (c *commands) withdrawals() *cobra.Command {
	return output.AddFlags(&cobra.Command{
		Use:   "withdrawals FILE",
		Short: "Import a publisher's withdrawal list, without the server",
		Long: `Import a withdrawal list from "afloat publisher withdrawals", without the server. The
list names bundles that the host must not load, and minimum versions that the server
cannot revert below. The server normally distributes it.

A list is refused if it is older than the host's current one, or if its signing key
is neither in /etc/afloat/publishers.d nor a successor of a key there. The list also
carries the publisher's key rotations.`,
		Example: `  afloat-agent withdrawals withdrawals.signed`,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			file, err := input.Bytes(args[0], bundle.MaxWithdrawals)
			if err != nil {
				return fmt.Errorf("read withdrawals: %w", err)
			}
			l, err := c.local(cmd)
			if err != nil {
				return err
			}
			newer, err := l.TakeList(cmd.Context(), file)
			if err != nil {
				return err
			}
			result, words := "accepted", "Imported the withdrawal list."
			if !newer {
				result, words = "unchanged", "This host already has this withdrawal list."
			}
			return output.Printf(cmd, output.Change{Kind: "withdrawals", Name: args[0], Result: result}, "%s\n", words)
		},
	})
}

func (c *commands) status() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show this host's updates, live patches and the agent's state",
		Long: `Show this host's pending updates, blocked versions and last local update, its live
patches, the agent's current phase, how the last boot ended and recent crashes.

It also shows the last contact with the server. It warns if that was more than 10
minutes ago, if the server has revoked the host, and about errors in agent.yaml.

The command reads only local files and the kernel, so it works without the
server or a running agent. Use -o json for the full report and journal.`,
		Example: `  afloat-agent status
  afloat-agent status -o json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c.loadOrWarn(cmd)
			o, err := c.options(cmd)
			if err != nil {
				return err
			}
			s, err := agent.NewLocal(o).Status(cmd.Context(), c.folder)
			if err != nil {
				return err
			}
			warn(cmd, append(o.IdleSettings(cmd.Context()), c.drift(cmd.Context())...))
			if o.ModuleTrust != nil {
				s.Report.ModuleTrust = o.ModuleTrust()
			}
			s.Packages = o.PackageStatus(cmd.Context(), !output.Structured(cmd))
			if s.Packages != nil {
				s.Packages.Schedule = c.describeTimer()
			}
			return output.Print(cmd, s, func(w io.Writer) error { return printStatus(w, s) })
		},
	}
	return output.AddFlags(cmd)
}

func printStatus(w io.Writer, s agent.Status) error {
	r := s.Report
	tw := tabwriter.NewWriter(w, 0, 4, 2, ' ', 0)
	row := func(name, value string) {
		if value != "" {
			fmt.Fprintf(tw, "%s\t%s\n", name, strings.ReplaceAll(value, "\n", "; ")) // joined errors have several lines
		}
	}
	row("host", string(r.Host))
	row("name", r.Name)
	row("server", s.Server)
	printContact(row, s.Contact, time.Now())
	if s.Revoked {
		row("revoked", `yes; this host gets no more updates; to enroll it again, remove identity.json from the state directory and run "afloat-agent join"`)
	}
	if s.Shared {
		row("shared", `yes; another machine uses this host's identity, so neither gets orders; run "afloat-agent join" on the copy`)
	}
	row("labels", r.Labels.String())
	row("kernel", r.Kernel.String())
	if keys := r.PublisherKeys; keys != nil {
		row("publisher keys", cmp.Or(strings.Join(keys.Trusted, ", "), "none; this host loads no bundle"))
		row("retired keys", strings.Join(keys.Retired, ", "))
	}
	joined := s.Server != ""
	if joined {
		row("mode", string(r.Mode))
		row("generation", fmt.Sprintf("%d (epoch %d)", r.Generation, r.Epoch))
	}
	if r.Stopped {
		row("stopped", "yes; remove the stop file (/etc/afloat/stop by default) to resume")
	}
	if _, target := s.Journal.Target(); joined || r.Phase != wire.PhaseIdle || target != "" {
		row("phase", s.PhaseLabel)
		row("reason", r.Reason)
	}
	row("previous boot", r.LastBoot)
	row("cannot reboot", r.Unable)
	row("problem", s.Problem)
	printPackages(row, s.Packages, time.Now())
	for _, p := range r.Live {
		row("live patch", describe(p.Name, p.Enabled, p.Transition, p.Bundle.Short(), p.Proven))
		row("partial fix", p.Partial)
	}
	printLone(row, s.Lone, time.Now())
	if r.RetiredBytes > 0 {
		row("inactive patches", fmt.Sprintf("%s (%.1f MB) kept in memory until the next boot", humanize.Count(len(s.Journal.Retired), "module"), float64(r.RetiredBytes)/(1<<20)))
	}
	if all := s.Journal.VendorLevels; len(all) > 0 && all[len(all)-1].Order.Kernel == r.Kernel.Release {
		last := all[len(all)-1].Order
		row("last vendor patch", fmt.Sprintf("%s level %s, applied by afloat", last.Vendor, last.Level))
	}
	row("non-afloat patches", strings.Join(s.Foreign, ", "))
	for _, crash := range r.Crashes {
		row("crash", fmt.Sprintf("%s in boot %s", crash.Kind, crash.Boot))
	}
	return tw.Flush()
}

func describe(name string, enabled, transition bool, bundle string, proven bool) string {
	words := []string{name}
	if bundle != "" {
		words = append(words, "bundle "+bundle)
	}
	for _, w := range []struct {
		on   bool
		word string
	}{{enabled, "enabled"}, {!enabled, "disabled"}, {transition, "in transition"}, {proven, "stable"}} {
		if w.on {
			words = append(words, w.word)
		}
	}
	return strings.Join(words, ", ")
}
