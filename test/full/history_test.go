package full

import (
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/lab"
)

// markDpkgLog makes historyMatchesDpkg ignore all that dpkg has done so far.
func (f *fleet) markDpkgLog() { f.everywhere("wc -l </var/log/dpkg.log >/var/tmp/dpkg-mark") }

// dpkgSteps prints "NAME:ARCH FROM TO" for each change of a version since the mark.
const dpkgSteps = `awk -v mark="$(cat /var/tmp/dpkg-mark)" 'NR > mark && $3 ~ /^(install|upgrade|remove)$/ && $5"" != $6"" {print $4, $5, $6}' /var/log/dpkg.log`

// historyMatchesDpkg checks that the rollouts in a host's history have exactly the steps of dpkg's own log, and returns their entries.
func (f *fleet) historyMatchesDpkg(h *lab.Host) (entries []api.HistoryEntry) {
	f.Helper()
	byPackage := func(steps []string) []string {
		slices.SortStableFunc(steps, func(a, b string) int { return strings.Compare(strings.Split(a, " ")[0], strings.Split(b, " ")[0]) })
		return steps
	}
	want := byPackage(strings.Split(strings.ReplaceAll(f.script(h, dpkgSteps), "<none>", ""), "\n"))
	var got []string
	matches := polltest.Within(time.Minute, time.Second, func() bool {
		got, entries = nil, slices.DeleteFunc(decode[[]api.HistoryEntry](f, "host", "history", h.Name), func(e api.HistoryEntry) bool { return e.Rollout == "" })
		for _, e := range entries {
			for _, x := range e.Items {
				got = append(got, x.Name+":"+x.Arch+" "+x.From+" "+x.To)
			}
		}
		return slices.Equal(byPackage(got), want)
	})
	if !matches {
		f.Fatalf("the history of %s has %q, but dpkg logged %q:\n%s", h.Name, got, want, f.afloat("host", "history", h.Name))
	}
	return entries
}
