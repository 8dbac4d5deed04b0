package servercmd

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/engine/shards"
	"github.com/afloat-project/afloat/internal/server"
	"github.com/afloat-project/afloat/internal/server/store"
)

// shardOptions make a server's hosts one shard of a larger fleet.
type shardOptions struct {
	name, creds string
	urls        []string
}

func (o *shardOptions) flags(f *pflag.FlagSet) {
	f.StringVar(&o.name, "shard", "", "LABEL=VALUE, such as region=eu: this server's hosts are one shard of a larger fleet, and budgets count the hosts of all; none ends that")
	f.StringSliceVar(&o.urls, "shard-nats", nil, "addresses of the NATS cluster where the shards meet (default: those of --nats)")
	f.StringVar(&o.creds, "shard-creds", "", "file with the credentials for the account that all shards share there")
}

// apply says where the shards meet: as own says, but for what the flags name.
func (o *shardOptions) apply(c *server.Config, own store.Cluster) (err error) {
	if c.LeaveShards = o.name == "none"; c.LeaveShards || o.name == "" && o.creds == "" && len(o.urls) == 0 {
		return nil
	}
	if c.Shard, err = shards.ParseName(o.name); err != nil {
		return cmdutil.WithHint(fmt.Errorf("cannot use --shard: %w", err), "give for example --shard region=eu")
	}
	c.Board, c.Board.Creds = own, o.creds
	if len(o.urls) > 0 {
		c.Board.URLs = o.urls
	}
	if len(c.Board.URLs) == 0 {
		return cmdutil.WithHint(errors.New("cannot be a shard without a NATS cluster, where it meets the others"), "give --shard-nats or --nats")
	}
	return c.Board.CheckCreds()
}

func newClusterForget() *cobra.Command {
	cmd := &cobra.Command{
		Use: "forget SHARD --reason WHY", Short: "Go on without a shard that is silent", Args: cobra.ExactArgs(1),
		Long: `Rollouts wait while a shard is silent whose hosts may count in their budgets.
This lets all other shards go on as if it had no hosts: those of it that are down
no longer count against any quorum. The shard is back as soon as its server is.`,
		Example: `  afloat cluster forget region=us --reason "the site is closed"`,
	}
	socket, reason := cmdutil.ServerFlag(cmd), cmd.Flags().String("reason", "", "why, for the audit")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := cmdutil.Dial(*socket).ForgetShard(cmd.Context(), args[0], *reason); err != nil {
			return err
		}
		return output.Printf(cmd, output.Change{Kind: "shard", Name: args[0], Result: "forgotten"}, "shard %s is forgotten: budgets do not count its hosts until it is back\n", args[0])
	}
	return output.AddFlags(cmd)
}
