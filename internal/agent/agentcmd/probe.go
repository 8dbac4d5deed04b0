package agentcmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/host/probe"
)

func (c *commands) probe() *cobra.Command {
	var once bool
	cmd := &cobra.Command{
		Use:   "probe",
		Short: "Try what this host must be able to do, whatever is patched",
		Long: "Try what this host must be able to do, whatever is patched, and run the programs in probes.d of its configuration.\n" +
			"The agent does so before it loads a live patch, and after: what fails then and did not before takes the live patch off.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			results := probe.Battery(cmd.Context(), c.folder.Config, once)
			if output.Structured(cmd) {
				return output.Stream(cmd, results) // its JSON has always been one line
			}
			failed := 0
			for _, r := range results {
				outcome := fmt.Sprintf("works (%d ms)", r.MS)
				if r.Failed != "" {
					failed++
					outcome = "fails: " + r.Failed
				}
				if _, err := fmt.Fprintf(cmd.OutOrStdout(), "%-44s %s\n", r.Name, outcome); err != nil {
					return err
				}
			}
			if failed > 0 {
				return fmt.Errorf("%d of %d probes fail on this host", failed, len(results))
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&once, "once", false, "try each once, and do not measure how long it takes")
	return output.AddFlags(cmd)
}
