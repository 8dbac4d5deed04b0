package updatecmd

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/durable"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/model/advisory"
	"github.com/afloat-project/afloat/internal/server/advisories"
	"github.com/afloat-project/afloat/internal/server/standing"
)

func newImport(socket *string) *cobra.Command {
	cmd := &cobra.Command{
		Use: "import [FILE|DIR|URL]...", Short: "Import security advisories for Debian and Ubuntu hosts",
		Long: `Import security advisories, which tell the server which apt updates fix which
CVEs. Without an argument, download the data of Debian's security tracker.
Run this daily, or start the server with --advisories. dnf hosts need only
the list of exploited CVEs.

A source is one of:
  - the JSON of Debian's security tracker
  - OSV records for Debian or Ubuntu: a zip or tar archive, a directory or one
    JSON file
  - CISA's list of known-exploited CVEs, in JSON
  - a file written with -o

JSON and tar files may be compressed with gzip, xz, zstd or bzip2.

Debian's tracker gives most recent CVEs no severity. Import Debian's OSV data
as well, which has their CVSS scores.

The data replaces what the server has from the same origin for the same
releases, unless it is older or has fewer than half as many advisories.

For an offline fleet, run this command with -o on a machine that has network
access, copy the file, and import it.`,
		Example: `  afloat updates import
  afloat updates import https://storage.googleapis.com/osv-vulnerabilities/Debian/all.zip
  afloat updates import https://storage.googleapis.com/osv-vulnerabilities/Ubuntu/all.zip
  afloat updates import osv-all.tar.xz
  afloat updates import -o debian.afloat-advisories
  afloat updates import debian.afloat-advisories`,
	}
	out := cmd.Flags().StringP("output", "o", "", "write the data to this file instead of sending it to the server")
	replace := cmd.Flags().Bool("replace", false, "discard all of the server's advisory data first")
	cmd.MarkFlagsMutuallyExclusive("output", "replace")
	output.AddFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, sources []string) error {
		if len(sources) == 0 {
			sources = []string{advisory.TrackerURL}
		}
		data, err := load(cmd, sources)
		if err != nil {
			return err
		}
		file, err := data.Encode()
		if err != nil {
			return err
		}
		if *out != "" {
			if err := durable.Write(*out, file, 0o644); err != nil {
				return fmt.Errorf("write advisories: %w", err)
			}
			return printFeeds(cmd, fmt.Sprintf("wrote advisory data to %s (%s bytes):", *out, humanize.Thousands(len(file))), standing.Feeds(data, cmdutil.Now()))
		}
		feeds, err := cmdutil.Dial(*socket).UploadAdvisories(cmd.Context(), file, *replace)
		if err != nil {
			return err
		}
		return printFeeds(cmd, "imported; the server now has:", feeds)
	}
	return cmd
}

func printFeeds(cmd *cobra.Command, heading string, feeds []api.AdvisoryFeed) error {
	fmt.Fprintln(output.Messages(cmd), heading)
	t := cmdutil.Table{Head: []string{"RELEASE", "ORIGIN", "ADVISORIES", "DATE"}}
	for _, f := range feeds {
		date := humanize.Date(f.Date)
		if f.Stale {
			date += " (stale)"
		}
		t.Add(strings.TrimSuffix(f.OS+" "+f.Release, " any"), f.Origin, strconv.Itoa(f.Advisories), date)
	}
	return cmdutil.Write(cmd, feeds, t)
}

func load(cmd *cobra.Command, sources []string) (*advisory.Data, error) {
	const offline = `if this machine is offline, run "afloat updates import -o FILE" on another one, then import that file`
	var loader advisories.Loader
	for _, source := range sources {
		if name, err := advisories.Name(source); err == nil && advisories.IsURL(source) {
			fmt.Fprintln(cmd.ErrOrStderr(), "downloading", name)
		}
		err := loader.Add(cmd.Context(), source, cmdutil.Now())
		if _, unreachable := errors.AsType[advisories.UnreachableError](err); unreachable {
			return nil, cmdutil.WithHint(err, offline)
		} else if err != nil {
			return nil, err
		}
	}
	data, warnings, err := loader.Data(cmdutil.Now())
	for _, warning := range warnings {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning:", warning)
	}
	return data, err
}
