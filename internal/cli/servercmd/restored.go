package servercmd

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/server/backup"
)

// printRestored lists what a restored state directory makes valid again.
func printRestored(cmd *cobra.Command, state string) error {
	doc := struct {
		output.Change
		*backup.Contents
	}{Change: output.Change{Kind: "state", Name: state, Result: "restored"}}
	text := fmt.Sprintf("restored %s; start the server on it with the same --advertise name\n", state)
	contents, err := backup.List(cmd.Context(), state, time.Now())
	if err != nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: cannot list what the backup makes valid again: %v\n"+
			"once the server runs, check \"afloat access list\", \"afloat token list\" and \"afloat policy list\"\n", err)
		return output.Printf(cmd, doc, "%s", text)
	}
	doc.Contents = &contents
	return output.Printf(cmd, doc, "%s%s", text, contentsText(contents))
}

func contentsText(c backup.Contents) string {
	var b strings.Builder
	if len(c.Keys)+len(c.Tokens)+c.Hosts > 0 {
		b.WriteString("\nThese are valid again, even if they were revoked after the backup:\n")
	}
	for _, k := range c.Keys {
		fmt.Fprintf(&b, "  API key %s (%s), role %s, until %s\n", k.Name, k.ID, k.Role, humanize.Time(k.Expires.Local()))
	}
	for _, t := range c.Tokens {
		fmt.Fprintf(&b, "  join token %s, until %s\n", t.ID, humanize.Time(t.Expires.Local()))
	}
	if c.Hosts > 0 {
		fmt.Fprintf(&b, "  the credentials of %s\n", humanize.Count(c.Hosts, "host"))
	}
	if b.Len() > 0 {
		b.WriteString("Revoke them again with \"afloat access revoke\", \"afloat token revoke\" and \"afloat host revoke\".\n")
	}
	if len(c.Policies) > 0 {
		fmt.Fprintf(&b, "\nThese policies start suspended: %s\nCheck each with \"afloat policy show NAME\", then run \"afloat policy resume NAME\".\n", strings.Join(c.Policies, ", "))
	}
	if len(c.Rollouts) > 0 {
		fmt.Fprintf(&b, "\nThese rollouts were running, and will continue: %s\n", strings.Join(c.Rollouts, ", "))
	}
	return b.String()
}
