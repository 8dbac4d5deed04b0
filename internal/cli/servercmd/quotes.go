package servercmd

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/afloat-project/afloat/internal/base/syntax"
)

// warnOfQuotes names the settings whose values are in typographic quotes.
func warnOfQuotes(cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		values := []string{f.Value.String()}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			values = list.GetSlice()
		}
		for _, value := range values {
			if text := syntax.QuoteWarning(strings.TrimSpace(value)); text != "" {
				fmt.Fprintf(cmd.ErrOrStderr(), "warning: setting %s: %s\n", f.Name, text)
			}
		}
	})
}
