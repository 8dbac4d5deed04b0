package fleetcmd

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
)

func NewWeb() *cobra.Command {
	cmd := &cobra.Command{Use: "web", Short: "Print a link that signs you in with a browser", GroupID: "fleet", Args: cobra.NoArgs,
		Long: "Print a link that signs you in with a browser, once and within five minutes, as who you are here and with your role.\n" +
			"Unless the server has --tls-cert or is behind a reverse proxy, the browser warns about its certificate."}
	socket := cmdutil.ServerFlag(cmd)
	output.AddFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		link, err := cmdutil.Dial(*socket).CreateSignInLink(cmd.Context())
		if err != nil {
			return err
		}
		if output.Structured(cmd) {
			return output.Document(cmd, link)
		}
		_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s\n(once, until %s)\n", link.URL, link.Expires.Local().Format(time.TimeOnly))
		return err
	}
	return cmd
}
