package fleetcmd

import (
	"fmt"
	"net"
	"net/url"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
)

func NewWeb() *cobra.Command {
	cmd := &cobra.Command{Use: "web", Short: "Print a sign-in link for the web UI",
		Long: `Print a link that signs you in to the web UI with your current user and role. It
works once, within five minutes.

The browser warns about the certificate unless the server has --tls-cert or is
behind a reverse proxy.`,
		Example: `  afloat web`,
		GroupID: "fleet", Args: cobra.NoArgs}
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
		if _, err := fmt.Fprintf(cmd.OutOrStdout(), "%s\n(works once, until %s)\n", link.URL, humanize.Clock(link.Expires.Local())); err != nil {
			return err
		}
		// After an error in these, the link has no alternatives.
		name, _ := os.Hostname()
		addresses, _ := net.InterfaceAddrs()
		if others := linksByAddress(link.URL, name, addresses); len(others) > 0 {
			_, err = fmt.Fprintf(cmd.ErrOrStderr(), "If your browser cannot find %s, try:\n  %s\n", name, strings.Join(others, "\n  "))
		}
		return err
	}
	return cmd
}

// linksByAddress returns the link with a few of the machine's IP addresses, if it has the machine's
// host name. That is the server's default, and other machines often cannot resolve it.
func linksByAddress(link, hostname string, addresses []net.Addr) (links []string) {
	const limit = 3
	u, err := url.Parse(link)
	if err != nil || u.Hostname() != hostname || u.Port() == "" {
		return nil
	}
	for _, address := range addresses {
		if network, ok := address.(*net.IPNet); ok && network.IP.IsGlobalUnicast() {
			u.Host = net.JoinHostPort(network.IP.String(), u.Port())
			links = append(links, u.String())
		}
	}
	return links[:min(len(links), limit)]
}
