package needcmd

import (
	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/nearest"
)

// warnOfSubject offers another spelling for the subject of a query that has found nothing.
func warnOfSubject(cmd *cobra.Command, c *api.Client, q api.NeedQuery) {
	subject := q.Subject
	if h, err := c.Host(cmd.Context(), subject); err == nil {
		cmd.PrintErrf("warning: %s is read as a package or a CVE; for that host, run \"afloat need list --select name=%s\"\n", subject, h.Name)
		return
	}
	q.Subject = ""
	all, _ := c.Needs(cmd.Context(), q) // without them there is no spelling to offer
	known := []string{string(api.NeedReboot), string(api.NeedRestart)}
	for _, n := range all.Needs {
		known = append(known, n.Subject)
	}
	if hint := nearest.Name(subject, known); hint != "" {
		cmd.PrintErrf("warning: no missing fix is named %.80q; %s\n", subject, hint)
	}
}
