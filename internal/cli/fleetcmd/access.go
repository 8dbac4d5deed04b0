package fleetcmd

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/durable"
	"github.com/afloat-project/afloat/internal/base/flags"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/base/syntax"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
)

func NewAccess() *cobra.Command {
	cmd := &cobra.Command{Use: "access", Short: "Manage API keys and browser sessions",
		Long: `Manage API keys and browser sessions. An API key lets a person or a program use
afloat from another machine.`,
		Example: `  afloat access create laptop --role operator
  afloat access list`,
		GroupID: "fleet"}
	socket := cmdutil.ServerFlag(cmd)
	cmd.AddCommand(newAccessCreate(socket), newAccessList(socket), newAccessRevoke(socket), newAccessTighten(socket), newAccessSignOut(socket))
	return cmd
}

func newAccessCreate(socket *string) *cobra.Command {
	cmd := &cobra.Command{Use: "create NAME", Short: "Create an API key",
		Long: `Create an API key, and print it once with the command that uses it.

A key with --select reads only its hosts. It can read and control only the rollouts
and policies that are confined to them, and nothing fleet-wide. A target that it
reverts, or that fails in its rollouts, is not blocked for other hosts.

A key belongs to one person. If a rollout needs a second operator's approval,
the starter's own keys cannot give it.`,
		Example: `  afloat access create laptop
  afloat access create ci --role operator --select service=web --ttl 30d`,
		Args: cobra.ExactArgs(1)}
	role := cmd.Flags().String("role", "viewer", "role of the key: viewer, operator or admin")
	sel := cmd.Flags().String("select", "", "limit the key to hosts with these labels (default: all hosts)")
	whose := cmd.Flags().String("for", "", "person to whom the key belongs (default: you)")
	ttl := flags.Duration(cmd.Flags(), "ttl", 90*24*time.Hour, "lifetime of the key")
	output.AddFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		req := api.CreateKeyRequest{Name: args[0], Role: api.Role(*role), Person: *whose, Select: *sel, TTLSeconds: ttl.Seconds()}
		c := cmdutil.Dial(*socket)
		warnOfSelector(cmd, c, req.Select)
		made, err := c.CreateKey(cmd.Context(), req)
		if err != nil {
			return err
		}
		if output.Structured(cmd) {
			return output.Document(cmd, made)
		}
		_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s\n\n"+afterKey+": it is not shown again. It expires at %s.\nOn the other machine, run:\nafloat login %s\n", made.Key, cmdutil.When(made.Expires), made.Server)
		return err
	}
	return cmd
}

func newAccessList(socket *string) *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List the API keys, without their secrets",
		Example: `  afloat access list`,
		Args:    cobra.NoArgs}
	output.AddFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		keys, err := cmdutil.Dial(*socket).Keys(cmd.Context())
		if err != nil {
			return err
		}
		t := cmdutil.Table{Head: []string{"NAME", "ROLE", "HOSTS", "STATE", "EXPIRES", "BY", "ID"}}
		for _, k := range keys {
			state := string(k.State)
			if k.Legacy && k.State == api.KeyValid {
				state += " (legacy)"
			}
			t.Add(k.Name, string(k.Role), cmp.Or(k.Select, "all"), state, cmdutil.When(k.Expires), k.By, k.ID)
		}
		return cmdutil.Write(cmd, keys, t)
	}
	return cmd
}

func newAccessSignOut(socket *string) *cobra.Command {
	return output.AddFlags(&cobra.Command{Use: "sign-out PERSON", Short: "End all of a user's browser sessions",
		Example: `  afloat access sign-out ann@example.org`,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := cmdutil.Dial(*socket).SignOut(cmd.Context(), args[0]); err != nil {
				return err
			}
			return output.Printf(cmd, output.Change{Kind: "person", Name: args[0], Result: "signed-out"}, "%s is signed out of the web UI\n", args[0])
		}})
}

// loggedIn is the document of login.
type loggedIn struct {
	Server  string `json:"server"`
	Version string `json:"version"`
	Hosts   int    `json:"hosts"`
}

const maxKey = 1000

// afterKey begins the text that follows a new key. A saved file may still have it.
const afterKey = "Save this key now"

func NewLogin() *cobra.Command {
	var ca string
	cmd := &cobra.Command{Use: "login URL", Short: "Sign in to a remote server with an API key",
		Long: `Sign in to a remote server with an API key from "afloat access create". Later
commands use that server until you run "afloat logout". --socket and
AFLOAT_SOCKET take precedence.

The key is read from AFLOAT_KEY or standard input, and saved in a file that only
you can read. It pins the server's certificate authority, so no other server can
impersonate it.`,
		Example: `  afloat login https://afloat.example.org:7443 <key`,
		GroupID: "fleet", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			key := os.Getenv("AFLOAT_KEY")
			if key == "" {
				fmt.Fprintln(cmd.ErrOrStderr(), "Paste the API key, then press Enter and Ctrl-D:")
				data, err := input.TextFrom(cmd.InOrStdin(), "standard input", maxKey)
				if err != nil {
					return fmt.Errorf("read key: %w", err)
				}
				key, _, _ = strings.Cut(string(data), afterKey)
			}
			l := cmdutil.Login{Server: strings.TrimSuffix(args[0], "/"), Key: syntax.Pasted(key)}
			var err error
			if l.CA, err = cmdutil.ReadProxyCA(ca); err != nil {
				return err
			}
			c, err := l.Client()
			if err != nil {
				return err
			}
			status, err := c.Status(cmd.Context())
			if err != nil {
				return cmdutil.ExplainPin(err)
			}
			for _, s := range status.Servers {
				if l.CA == "" { // behind a proxy, the proxy chooses the server
					l.Others = append(l.Others, s.HTTPS...)
				}
			}
			path, err := cmdutil.LoginFile()
			if err != nil {
				return err
			}
			data, err := json.Marshal(l)
			if err != nil {
				return err
			}
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), durable.Write(path, data, 0o600)); err != nil {
				return fmt.Errorf("save login: %w", err)
			}
			return output.Printf(cmd, loggedIn{l.Server, status.Version, status.Hosts}, "signed in to %s (afloat %s, %s)\n", l.Server, status.Version, humanize.Count(status.Hosts, "host"))
		}}
	cmd.Flags().StringVar(&ca, "ca", "", "for a reverse proxy: PEM file with the CA of its certificate, or \"system\" for this machine's trust store")
	return output.AddFlags(cmd)
}

func NewLogout() *cobra.Command {
	return output.AddFlags(&cobra.Command{Use: "logout", Short: "Remove the saved server address and API key",
		Long: `Remove the server address and API key that "afloat login" saved. The key stays
valid until it expires or you run "afloat access revoke".`,
		Example: `  afloat logout`,
		GroupID: "fleet", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			path, err := cmdutil.LoginFile()
			if err == nil {
				err = os.Remove(path)
			}
			if errors.Is(err, os.ErrNotExist) {
				return errors.New("not signed in")
			}
			if err != nil {
				return err
			}
			return output.Document(cmd, output.Change{Kind: "login", Name: path, Result: "removed"})
		}})
}
