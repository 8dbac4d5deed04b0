package agentcmd

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/settings"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// packaged says that this program, its folders and its unit are those of the agent's package.
func (c *commands) packaged() bool {
	program, err := os.Executable()
	unit, missing := os.ReadFile(filepath.Join(packageDir, unitName))
	return err == nil && missing == nil && program == "/usr/bin/afloat-agent" && string(unit) == service &&
		c.folder == agent.Folder{State: agent.DefaultState, Config: agent.DefaultConfig}
}

func (c *commands) join() *cobra.Command {
	var o agent.JoinOptions
	var ceiling string
	cmd := &cobra.Command{
		Use:   "join --server https://HOST:PORT --token TOKEN --publisher-key FILE",
		Short: "Enrol this host with a server",
		Long: "Enrol this host with a server. The token, used up by this, pins the server's certificate authority.\n" +
			"The publisher's public key must come to the host by another way than through that server: it is what\n" +
			"keeps a stolen server from loading code. The host begins in the token's mode: observe, unless the token\n" +
			"was created with --mode act. It never acts if --ceiling is observe.\n" +
			"--name, --label and --ceiling default to the values in agent.yaml. They are saved there if it has their key,\nand otherwise in agent.json.\n" +
			"On a host that has the agent from its package, the agent runs from then on, and after each boot.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("ceiling") {
				o.Settings.Ceiling = fleet.Mode(ceiling)
			}
			if err := cmp.Or(settings.CheckCeiling(fleet.Mode(ceiling)), c.load(cmd)); err != nil {
				return err
			}
			o.Folder, o.Current = c.folder, c.settings
			id, err := agent.Join(cmd.Context(), o)
			if err != nil {
				return err
			}
			name, ceiling := c.settings.Hostname(), string(c.settings.Ceiling)
			out, doc := output.Messages(cmd), joined{id.Server, id.Host, name, ceiling}
			if err := output.Printf(cmd, doc, "joined %s as host %s (%s), ceiling %s\n", id.Server, id.Host, name, ceiling); err != nil {
				return err
			}
			if c.packaged() {
				return enable(cmd.Context(), out, service, unitDir, packageDir)
			}
			_, err = fmt.Fprintln(out, "next: afloat-agent install, so that it runs now and after each boot")
			return err
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.Server, "server", "", "the server's HTTPS address: https://HOST:PORT; several servers with commas between them")
	f.StringVar(&o.Token, "token", "", "one-time join token")
	f.StringVar(&o.PublisherKey, "publisher-key", "", "publisher's public key, pinned on this host; may be left out if publishers.d has one")
	f.StringToStringVarP((*map[string]string)(&o.Settings.Labels), "label", "l", nil, "label of this host, key=value; may be repeated")
	f.StringVar(&o.Settings.Name, "name", "", "name of this host for people (default: its host name)")
	f.StringVar(&ceiling, "ceiling", string(fleet.ModeAct), "the most that the server may raise this host to: observe or act")
	for _, name := range []string{"server", "token"} {
		_ = cmd.MarkFlagRequired(name) // fails only for a flag that is not there
	}
	return output.AddFlags(cmd)
}

// joined is the document of join.
type joined struct {
	Server  string       `json:"server"`
	Host    fleet.HostID `json:"host"`
	Name    string       `json:"name"`
	Ceiling string       `json:"ceiling"`
}
