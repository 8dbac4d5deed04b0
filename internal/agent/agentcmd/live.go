package agentcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/base/flags"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func (c *commands) trust() *cobra.Command {
	return output.AddFlags(&cobra.Command{
		Use:   "trust KEY",
		Short: "Add a publisher's key to those that this host trusts",
		Long: `Trust a publisher's key for live patches. KEY is its .pub file, or the word that
"afloat fix --build" prints. Whoever has the private key can run code in this host's kernel.

To end the trust, remove the key's file from /etc/afloat/publishers.d.`,
		Example: `  afloat-agent trust publisher.pub`,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			c.loadOrWarn(cmd)
			id, _, err := agent.Trust(c.folder, args[0])
			if err != nil {
				return err
			}
			return output.Printf(cmd, output.Change{Kind: "publisher-key", Name: id, Result: "trusted"}, "This host trusts the publisher key %s.\n", id)
		},
	})
}

func (c *commands) follow() *cobra.Command {
	var key string
	var stop bool
	var interval time.Duration
	cmd := &cobra.Command{
		Use:   "follow {URL [--publisher-key KEY] | --stop}",
		Short: "Apply the live patches of a publisher's feed, without a server",
		Long: `Take live patches from the feed of "afloat publish", without a server. The agent loads
the newest patch for the running kernel, also after a boot. If that patch crashes or is
withdrawn, the agent goes back to the previous one, and waits for the next.`,
		Example: `  afloat-agent follow https://build.example.org/afloat-feed --publisher-key publisher.pub`,
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			c.showsProgress = true
			l, err := c.local(cmd)
			switch {
			case err != nil:
				return err
			case stop == (len(args) == 1):
				return errors.New("expected either a feed's URL or --stop")
			case stop:
				if err := l.Unfollow(cmd.Context()); err != nil {
					return err
				}
				return output.Printf(cmd, output.Change{Kind: "feed", Result: "removed"}, "This host follows no feed. Its live patch stays.\n")
			}
			offers, err := c.startFollowing(cmd.Context(), l, args[0], key, interval)
			if err != nil {
				return err
			}
			if err := c.startWatching(cmd); err != nil {
				return err
			}
			return output.Printf(cmd, output.Change{Kind: "feed", Result: "added"}, "This host follows the feed, which has %s for the running kernel. \"afloat-agent status\" shows what is loaded.\n", humanize.Count(offers, "bundle"))
		},
	}
	cmd.Flags().StringVar(&key, "publisher-key", "", `key to trust, as for "afloat-agent trust"`)
	cmd.Flags().BoolVar(&stop, "stop", false, "stop following the feed, and keep the running patch")
	flags.DurationVar(cmd.Flags(), &interval, "interval", 15*time.Minute, "how often to read the feed")
	return output.AddFlags(cmd)
}

// startFollowing leaves a new key trusted only if the feed is usable.
func (c *commands) startFollowing(ctx context.Context, l *agent.Local, source, key string, interval time.Duration) (int, error) {
	resolved, _ := filepath.EvalSymlinks(source) // "" for a URL
	switch {
	case c.folder.State == agent.DefaultState && hiddenFromService(resolved+"/") != "":
		return 0, fmt.Errorf("the agent's service cannot read %s; move the feed, for example to /srv", hiddenFromService(resolved+"/"))
	case interval < time.Second:
		return 0, errors.New("--interval must be at least 1s")
	case agent.Joined(c.folder):
		return 0, problem.WithHint(errors.New("this host has joined a server, which manages its live patches"), `run "afloat feed add" there`)
	case agent.HasPackagedPatches(bundle.PackagedDir):
		return 0, errors.New("this host gets its live patches as packages; remove those first")
	case c.settings.Ceiling == fleet.ModeObserve:
		return 0, errors.New("this host takes no live patch by itself, because its ceiling is observe")
	}
	var added string
	if key != "" {
		var err error
		if _, added, err = agent.Trust(c.folder, key); err != nil {
			return 0, err
		}
	}
	offers, err := l.Follow(ctx, source, interval)
	if err != nil && added != "" {
		err = errors.Join(err, os.Remove(added))
	}
	if errors.Is(err, bundle.ErrUnknownPublisher) {
		err = problem.WithHint(err, "pass the publisher's public key with --publisher-key")
	}
	return offers, err
}

// startWatching runs the agent as a service on a host without a server, now and after each boot.
func (c *commands) startWatching(cmd *cobra.Command) error {
	if agent.Joined(c.folder) {
		return nil
	}
	if err := agent.KeepOwnPatches(c.folder); err != nil {
		return err
	}
	_, noSystemd := os.Stat("/run/systemd/system")
	if noSystemd != nil || c.folder.State != agent.DefaultState {
		_, err := fmt.Fprintln(cmd.ErrOrStderr(), `warning: only a running "afloat-agent run" watches a live patch and loads it after a boot; have your init system start it`)
		return err
	}
	if thisMachine.Systemctl(cmd.Context(), "is-active", "--quiet", unitName) == nil {
		return nil
	}
	program, err := os.Executable()
	var unit string
	if err == nil {
		unit, err = unitFor(program, c.folder)
	}
	if err == nil {
		err = enable(cmd.Context(), output.Messages(cmd), unit, unitDir, packageDir)
	}
	if err != nil {
		return fmt.Errorf("start the agent, which watches live patches and loads them after a boot: %w", err)
	}
	return nil
}

// printLone prints the rows of status for a host that keeps its own live patches. s may be nil.
func printLone(row func(name, value string), s *agent.LoneStatus, now time.Time) {
	if s == nil {
		return
	}
	if s.Feed != "" {
		row("feed", s.Feed+", last read "+humanize.Ago(s.Read, now))
	}
	row("feed problem", s.Problem)
	row("not live patched", humanize.List(s.Unfixed, 5, len(s.Unfixed)))
	if s.Failed != nil {
		row("failed patch", "bundle "+s.Failed.Digest.Short()+": "+humanize.FirstLine(s.Failed.Reason))
	}
}

// liveChanges returns the entries of the host's history that concern live patches.
func liveChanges(state string) ([]wire.Change, error) {
	h, err := agent.ReadHistory(state)
	return slices.DeleteFunc(h.Log.Changes, func(c wire.Change) bool {
		failed := c.Action == wire.ActionLive && c.Outcome == wire.ChangeFailed
		return !failed && !slices.ContainsFunc(c.Items, func(x wire.ChangeItem) bool { return x.Kind == wire.ItemLive })
	}), err
}

func printLiveChange(w io.Writer, c wire.Change) {
	what := string(c.Outcome)
	for _, x := range c.Items {
		if x.Kind == wire.ItemLive && c.Outcome != wire.ChangeFailed {
			what = "runs " + bundle.Digest(x.To).Short()
			if x.To == "" {
				what = "no longer runs " + bundle.Digest(x.From).Short()
			}
		}
	}
	fmt.Fprintf(w, "%s  live patch  %s (%s)\n", humanize.Time(time.Unix(c.At, 0)), what, cmp.Or(c.Detail, c.Rollout, "outside a rollout"))
}
