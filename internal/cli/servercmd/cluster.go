package servercmd

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/server/cluster"
	"github.com/afloat-project/afloat/internal/server/statedir"
	"github.com/afloat-project/afloat/internal/server/store"
)

func NewCluster() *cobra.Command {
	cmd := &cobra.Command{
		Use: "cluster", Short: "Set up high availability with a NATS cluster", GroupID: "run", Args: cobra.NoArgs,
		Long: `Set up high availability with a NATS cluster.

A standalone server keeps its data on one disk. With the data in a NATS JetStream
cluster, you can run several servers. One is the leader, and another takes over
within seconds if it fails.`,
		Example: `  afloat cluster accounts nats-accounts fleet
  afloat cluster init --nats nats://n1:4222 --nats-creds nats-accounts/fleet.creds
  afloat cluster move --nats nats://n1:4222 --nats-creds nats-accounts/fleet.creds`,
	}
	cmd.AddCommand(newClusterAccounts(), newClusterInit(), newClusterMove(), newClusterForget())
	return cmd
}

// clusterFlags say where a cluster is.
func clusterFlags(f *pflag.FlagSet, c *store.Cluster) {
	f.StringSliceVar(&c.URLs, "nats", nil, "URLs of an external NATS cluster that stores the server's data, for high availability, such as nats://n1:4222,nats://n2:4222")
	f.StringVar(&c.Creds, "nats-creds", "", "credentials file for the NATS cluster")
	f.StringVar(&c.CA, "nats-ca", "", "PEM file with the CA of the NATS cluster's certificates (default: the system's CAs)")
	f.StringVar(&c.Cert, "nats-cert", "", "PEM file with a client certificate for a NATS cluster that verifies clients; reread at each reconnect")
	f.StringVar(&c.Key, "nats-key", "", "PEM file with the key of --nats-cert (default: the same file)")
	f.IntVar(&c.Replicas, "nats-replicas", 3, "number of NATS nodes that store a copy of the data; applies only when the streams are first created")
}

func newClusterAccounts() *cobra.Command {
	return output.AddFlags(&cobra.Command{
		Use: "accounts DIR ACCOUNT...", Short: "Create NATS accounts with the permissions that afloat needs", Args: cobra.MinimumNArgs(2),
		Long: `Create NATS accounts with the permissions that afloat needs.

Writes ACCOUNT.creds for each account, and afloat.conf for the NATS nodes to
include. A fleet needs one account. A sharded fleet needs one per shard, and one
that the shards share. Existing credentials in DIR are kept, so it is safe to
run again.

If you create the NATS user yourself, allow it to publish to afloat.>, $JS.>,
$KV.>, $O.> and _INBOX.>, and to subscribe to afloat.> and _INBOX.>.`,
		Example: `  afloat cluster accounts nats-accounts fleet
  afloat cluster accounts nats-accounts eu us shards`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return writeAccounts(cmd, args[0], args[1:])
		},
	})
}

// accountFiles is the document of cluster accounts.
type accountFiles struct {
	Dir         string   `json:"dir"`
	Credentials []string `json:"credentials"` // names in Dir
	Config      string   `json:"config"`
}

func writeAccounts(cmd *cobra.Command, dir string, names []string) error {
	for _, name := range names {
		if !plan.Word(name) {
			return cmdutil.WithHint(fmt.Errorf("invalid account name %.80q", name), "use at most 63 letters, digits, - and _")
		}
	}
	creds, err := store.WriteAccounts(dir, names)
	if err != nil {
		return err
	}
	doc := accountFiles{dir, creds, filepath.Join(dir, store.AccountsFile)}
	return output.Printf(cmd, doc, "credentials for the servers, in %s: %s\non each NATS node, copy %s next to its configuration file, add this line to that file, and restart the node:\n  accounts { include %s }\n",
		dir, strings.Join(creds, ", "), doc.Config, store.AccountsFile)
}

func newClusterInit() *cobra.Command {
	var c store.Cluster
	var monitors []string
	cmd := &cobra.Command{
		Use: "init --nats URLS", Short: "Check a NATS cluster and create afloat's streams", Args: cobra.NoArgs,
		Long: `Check that a NATS cluster stores data durably, and create the missing streams.

Existing streams are not changed, so it is safe to run again.`,
		Example: `  afloat cluster init --nats nats://n1:4222,nats://n2:4222,nats://n3:4222 --monitor http://n1:8222,http://n2:8222,http://n3:8222`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return initCluster(cmd, c, monitors)
		},
	}
	clusterFlags(cmd.Flags(), &c)
	_ = cmd.MarkFlagRequired("nats")
	cmd.Flags().StringSliceVar(&monitors, "monitor", nil, "monitoring URL of each NATS node, such as http://n1:8222, to check that it syncs every write to disk")
	return output.AddFlags(cmd)
}

// clusterCheck is one entry in the document of cluster init.
type clusterCheck struct {
	Verdict string `json:"verdict"` // ok, unknown or bad
	Text    string `json:"text"`
	Hint    string `json:"hint,omitempty"`
}

var verdictNames = map[store.Verdict]string{store.CheckGood: "ok", store.CheckUnknown: "unknown", store.CheckBad: "bad"}

func initCluster(cmd *cobra.Command, c store.Cluster, monitors []string) error {
	nc, err := c.Dial("init", slog.New(slog.DiscardHandler))
	if err != nil {
		return cmdutil.WithHint(err, `set --nats to the nodes' client URLs; if they require authentication, add --nats-creds from "afloat cluster accounts"`)
	}
	defer nc.Close()
	bad, out, checks := 0, output.Messages(cmd), []clusterCheck{}
	for check := range store.CheckCluster(cmd.Context(), nc, c, monitors) {
		checks = append(checks, clusterCheck{verdictNames[check.Verdict], check.Text, check.Hint})
		fmt.Fprintf(out, "%-4s %s\n", check.Verdict, check.Text)
		if check.Hint != "" {
			fmt.Fprintf(out, "     %s\n", check.Hint)
		}
		if check.Verdict == store.CheckBad {
			bad++
		}
	}
	if err := output.Document(cmd, checks); err != nil {
		return err
	}
	if bad > 0 {
		return fmt.Errorf("the cluster is not ready for afloat: %s failed", humanize.Count(bad, "check"))
	}
	return nil
}

func newClusterMove() *cobra.Command {
	var c store.Cluster
	var state string
	var back bool
	cmd := &cobra.Command{
		Use: "move --nats URLS", Short: "Move the server's data to a NATS cluster, or back", Args: cobra.NoArgs,
		Long: `Move the server's data from its state directory to a NATS cluster, or back.

Stop the server first, and start it with the same --nats afterwards. The move
takes seconds. Hosts keep running and reconnect by themselves.

With --back, stop all servers first, and start one without --nats afterwards.
Choose one that the hosts know: the first server, or one that existed when they
joined and is not a gateway.`,
		Example: `  afloat cluster move --nats nats://n1:4222 --nats-creds fleet.creds
  afloat cluster move --back --nats nats://n1:4222 --nats-creds fleet.creds`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return moveCluster(cmd, state, c, back)
		},
	}
	clusterFlags(cmd.Flags(), &c)
	_ = cmd.MarkFlagRequired("nats")
	cmd.Flags().StringVar(&state, "state", stateOfServer(), "the server's state directory"+packagedState)
	cmd.Flags().BoolVar(&back, "back", false, "move the data from the cluster back into the state directory")
	return output.AddFlags(cmd)
}

// movedStore is the document of cluster move.
type movedStore struct {
	To      string            `json:"to"`      // cluster or state
	Records map[string]uint64 `json:"records"` // by stream
}

func moveCluster(cmd *cobra.Command, state string, c store.Cluster, back bool) error {
	log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	records := map[string]uint64{}
	each := func(stream string, entries uint64) {
		records[stream] = entries
		fmt.Fprintf(output.Messages(cmd), "%-22s %s\n", stream, humanize.Count(int(entries), "record"))
	}
	err := cluster.Move(cmd.Context(), state, &c, log, back, each)
	switch {
	case errors.Is(err, statedir.ErrRunning):
		return cmdutil.WithHint(err, "stop the server first, and start it again after the move; hosts keep running")
	case errors.Is(err, store.ErrTaken):
		return cmdutil.WithHint(err, `stop any server that uses this NATS account; if it holds a fleet's data, as after a restore, use a new account from "afloat cluster accounts"`)
	case err != nil:
		return explainOpen(err, state)
	case back:
		return output.Printf(cmd, movedStore{"state", records}, "moved the data to the state directory; start this server without --nats, and leave the others stopped\n")
	}
	return output.Printf(cmd, movedStore{"cluster", records}, "moved the data to the cluster; start the server with the same --nats\n")
}
