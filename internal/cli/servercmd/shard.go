package servercmd

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/server"
	"github.com/afloat-project/afloat/internal/server/store"
)

// shardOptions make a server's hosts one shard of a larger fleet.
type shardOptions struct {
	name, creds string
	urls        []string
}

func (o *shardOptions) flags(f *pflag.FlagSet) {
	f.StringVar(&o.name, "shard", "", "LABEL=VALUE, such as region=eu: run as one shard of a larger fleet, whose budgets count the hosts of all shards; none leaves the sharded fleet")
	f.StringSliceVar(&o.urls, "shard-nats", nil, "URLs of the NATS cluster that the shards share (default: those of --nats)")
	f.StringVar(&o.creds, "shard-creds", "", "credentials file for the NATS account that the shards share")
}

// apply says where the shards meet: as own says, but for what the flags name.
func (o *shardOptions) apply(c *server.Config, own store.Cluster) (err error) {
	if c.LeaveShards = o.name == "none"; c.LeaveShards || o.name == "" && o.creds == "" && len(o.urls) == 0 {
		return nil
	}
	if c.Shard, err = plan.ParseName(o.name); err != nil {
		return cmdutil.WithHint(fmt.Errorf("cannot use --shard: %w", err), "for example: --shard region=eu")
	}
	c.Board, c.Board.Creds = own, o.creds
	if len(o.urls) > 0 {
		c.Board.URLs = o.urls
	}
	if len(c.Board.URLs) == 0 {
		return cmdutil.WithHint(errors.New("--shard requires a NATS cluster that the shards share"), "add --shard-nats or --nats")
	}
	return c.Board.CheckCreds()
}

func newClusterForget() *cobra.Command {
	cmd := &cobra.Command{
		Use: "forget SHARD --reason WHY", Short: "Stop waiting for an offline shard", Args: cobra.ExactArgs(1),
		Long: `Stop waiting for an offline shard.

Rollouts wait while a shard whose hosts may count in their budgets is offline.
This command makes the other shards continue as if that shard had no hosts. Its
unavailable hosts then no longer count against any budget or quorum.

The shard rejoins as soon as its server is back.`,
		Example: `  afloat cluster forget region=us --reason "the site is closed"`,
	}
	socket, reason := cmdutil.ServerFlag(cmd), cmd.Flags().String("reason", "", "reason to record in the audit log (required)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := cmdutil.Dial(*socket).ForgetShard(cmd.Context(), args[0], *reason); err != nil {
			return err
		}
		return output.Printf(cmd, output.Change{Kind: "shard", Name: args[0], Result: "forgotten"}, "forgot shard %s: budgets ignore its hosts until it is back online\n", args[0])
	}
	return output.AddFlags(cmd)
}
