package fleetcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/flags"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
)

// refreshedHost is the outcome for one host. After --wait, its state is no longer pending.
type refreshedHost struct {
	api.HostRefresh
	Detail string `json:"detail,omitempty"`
}

const refreshDone, refreshFailed, refreshTimedOut = "refreshed", "failed", "timeout"

func newHostsRefresh(socket *string) *cobra.Command {
	cmd := &cobra.Command{
		Use: "refresh [HOST...]", Short: "Fetch current package lists on hosts",
		Long: `Have hosts refresh their package lists, as "apt-get update" or "dnf makecache"
does. Nothing is installed. Without hosts or --select, all hosts are asked.
The server stores the request, so an offline host refreshes when it returns.

A stored policy does this before each rollout. "afloat rollout start" does not.

Exit codes with --wait:
  2  a refresh failed
  3  none failed, but a host is offline, cannot be asked, or did not answer`,
		Example: `  afloat host refresh --select env=staging --wait
  afloat host refresh --spread 1h`,
	}
	sel := cmd.Flags().String("select", "", "only hosts whose labels or facts match, for example env=prod,host.os=debian")
	spread := flags.Duration(cmd.Flags(), "spread", 0, "time over which the hosts start, up to 24h (default: 1s for every 10 hosts, up to 10m)")
	follow := cmd.Flags().Bool("wait", false, "wait for the hosts' new lists")
	timeout := flags.Duration(cmd.Flags(), "timeout", 3*time.Minute, "how long --wait waits after the spread")
	cmd.RunE = func(cmd *cobra.Command, names []string) error {
		if *timeout <= 0 {
			return errors.New("invalid --timeout: expected a duration above zero, such as 2m")
		}
		client := cmdutil.Dial(*socket)
		selector, err := cmdutil.WithHosts(cmd.Context(), client, *sel, names)
		if err != nil {
			return err
		}
		req := api.RefreshHostsRequest{Select: selector}
		if cmd.Flags().Changed("spread") {
			req.Spread = spread
		}
		asked, err := client.RefreshHosts(cmd.Context(), req)
		if err != nil {
			return err
		}
		hosts := describeRefreshes(asked)
		if !*follow {
			return writeRefreshes(cmd, hosts)
		}
		if err := awaitRefreshes(cmd.Context(), client, selector, asked.ID, asked.Spread+*timeout, hosts); err != nil {
			return err
		}
		return cmp.Or(writeRefreshes(cmd, hosts), refreshVerdict(hosts))
	}
	return output.AddFlags(cmd)
}

func describeRefreshes(asked api.HostRefreshes) []refreshedHost {
	details := map[string]string{
		api.RefreshPending:     "starts now",
		api.RefreshOffline:     "is asked when it returns",
		api.RefreshDisabled:    `needs "packages: true", an updates-refresh above 0, and no stop file`,
		api.RefreshAgentTooOld: "refreshes only at its own interval; upgrade afloat-agent",
	}
	if asked.Spread > 0 {
		details[api.RefreshPending] = "starts within " + humanize.Duration(asked.Spread)
	}
	hosts := make([]refreshedHost, len(asked.Hosts))
	for i, h := range asked.Hosts {
		hosts[i] = refreshedHost{h, details[h.State]}
	}
	return hosts
}

// awaitRefreshes replaces the state of each pending host with its result.
func awaitRefreshes(ctx context.Context, client *api.Client, selector string, id int64, timeout time.Duration, hosts []refreshedHost) error {
	pending := map[string]int{}
	for i := range hosts {
		if h := &hosts[i]; h.State == api.RefreshPending {
			pending[h.ID], h.State, h.Detail = i, refreshTimedOut, "has not answered yet; the request stays open"
		}
	}
	return pollHosts(ctx, client, selector, timeout, pending, func(i int, h api.Host) bool {
		u := h.Report.Updates
		if u.Refreshed < id {
			return false
		}
		if hosts[i].State, hosts[i].Detail = refreshDone, u.Error; u.Error != "" {
			hosts[i].State = refreshFailed
		}
		return true
	})
}

func writeRefreshes(cmd *cobra.Command, hosts []refreshedHost) error {
	t := cmdutil.Table{Head: []string{"NAME", "STATE", "DETAIL"}}
	for _, h := range hosts {
		t.Add(h.Name, h.State, h.Detail)
	}
	return cmdutil.Write(cmd, hosts, t)
}

func refreshVerdict(hosts []refreshedHost) error {
	count := map[string]int{}
	for _, h := range hosts {
		count[h.State]++
	}
	switch all := humanize.Count(len(hosts), "host"); {
	case len(hosts) == 0:
		return errors.New("no selected host has an agent")
	case count[refreshFailed] > 0:
		return cmdutil.WithExitCode(cmdutil.ExitRefused, fmt.Errorf("the refresh failed on %d of %s", count[refreshFailed], all))
	case count[refreshDone] < len(hosts):
		return cmdutil.WithExitCode(cmdutil.ExitShort, fmt.Errorf("%d of %s did not refresh", len(hosts)-count[refreshDone], all))
	}
	return nil
}
