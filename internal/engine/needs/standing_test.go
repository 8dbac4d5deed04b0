package needs

import (
	"testing"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/packages"
)

func TestStanding(t *testing.T) {
	fix := func(state State, code reason.Code) Need {
		return Need{Security: true, Course: Course{State: state, Cause: Cause{Code: code}}}
	}
	scheduled, excluded := fix(Scheduled, ""), fix(Accepted, reason.PackageExcluded)
	for name, c := range map[string]struct {
		host  Host
		needs []Need
		want  Standing
	}{
		"no need":                {want: StandingFine},
		"left out on purpose":    {needs: []Need{excluded, fix(Uncovered, reason.PackageBelowSeverity)}, want: StandingFine},
		"blocked bug fix":        {needs: []Need{{Course: Course{State: Stuck}}}, want: StandingFine},
		"moving":                 {needs: []Need{scheduled, fix(InProgress, ""), excluded}, want: StandingScheduled},
		"blocked":                {needs: []Need{scheduled, fix(Stuck, reason.RolloutPaused)}, want: StandingNeedsYou},
		"uncovered":              {needs: []Need{fix(Uncovered, reason.NoPolicy), scheduled}, want: StandingNeedsYou},
		"unrated":                {needs: []Need{{Origin: packages.Origin{Name: "Docker"}, Course: uncovered("")}}, want: StandingNeedsYou},
		"scheduled but overdue":  {needs: []Need{{Overdue: true, Course: scheduled.Course}}, want: StandingNeedsYou},
		"excluded but exploited": {needs: []Need{{Exploited: true, Course: excluded.Course}}, want: StandingNeedsYou},
		"faulty":                 {host: Host{Faulty: true}, want: StandingNeedsYou},
		"concern":                {host: Host{PartialFix: "one"}, want: StandingNeedsYou},
		"offline":                {host: Host{Faulty: true, Unknown: Unknown{Code: reason.HostOffline}}, want: StandingUnknown},
	} {
		if got := (&Situation{Host: c.host}).Standing(c.needs); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}
