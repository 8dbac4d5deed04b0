package updatecmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/view"
)

// printObstacles prints each reason why hosts do not get updates once, with its packages.
func printObstacles(out io.Writer, rows []api.PendingPackage) {
	var reasons []string
	names := map[string][]string{}
	for _, p := range rows {
		for _, o := range p.Obstacles {
			why := view.ObstacleText(o)
			if names[why] == nil {
				reasons = append(reasons, why)
			}
			if !slices.Contains(names[why], p.Name) {
				names[why] = append(names[why], p.Name)
			}
		}
	}
	for _, why := range reasons {
		fmt.Fprintln(out, wire.Line(humanize.List(names[why], 3, len(names[why]))+": "+why, wire.MaxMessage))
	}
}

// byCause returns a line that counts the security updates that will not be installed, or "".
func byCause(sum api.UpdateSummary) string {
	var parts []string
	for _, c := range []struct {
		n    int
		what string
	}{{sum.BlockedSecurity, "blocked, failed or left out"}, {sum.ExcludedSecurity, "excluded by policy"}, {sum.HeldSecurity, "excluded by the host"}} {
		if c.n > 0 {
			parts = append(parts, fmt.Sprint(c.n, " ", c.what))
		}
	}
	if len(parts) == 0 {
		return ""
	}
	return "  of these: " + strings.Join(parts, ", ") + "\n"
}

// problems returns why a host's list is unknown, and why it does not get its updates.
func problems(h api.PendingHost) string {
	var all []string
	if h.Problem != "" {
		all = append(all, h.Problem)
	}
	for _, o := range h.Obstacles {
		if reason.Code(o.Code) != reason.PackageHeld { // a hold is no problem
			all = append(all, strings.TrimPrefix(few(o.Updates)+" ", "- ")+view.ObstacleText(o))
		}
	}
	return cmp.Or(strings.Join(all, "; "), "-")
}

// atLeast formats a count from a list that is out of date.
func atLeast(n int) string {
	if n == 0 {
		return "unknown"
	}
	return fmt.Sprint(n, "+")
}
