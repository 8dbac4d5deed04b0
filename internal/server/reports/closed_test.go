package reports

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/history"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

func TestRevertLeavesLastWeeksReport(t *testing.T) {
	s, sudo := newScript("a"), history.Fix{Subject: "sudo", Advisory: "DSA-1", Severity: history.Low, Package: true}
	s.needs("a", sudo)
	s.at(oneDay).needs("a")
	s.at(11*oneDay).needs("a", sudo)
	figures := func(until time.Duration) [3]int {
		r := s.at(12*oneDay).report(t, api.ReportQuery{Until: start.Add(until)})
		return [3]int{r.Total.TimeToPatch[history.Low].Patches, r.Total.ExposedHosts, r.Days[3].ExposedHosts}
	}
	equal(t, "patches, unpatched hosts and those of a day, last week", figures(7*oneDay), [3]int{1, 0, 0})
	equal(t, "the same for a period that includes the revert", figures(12*oneDay), [3]int{0, 1, 1})
}

// disturb lets something random happen to a host, which lacks some fixes.
func (s *script) disturb(random *rand.Rand, id fleet.HostID, lacks map[string]history.Fix) {
	update := func(withdrawn bool) {
		var fixes []history.Fix
		for _, f := range lacks {
			fixes = append(fixes, f)
		}
		if withdrawn {
			s.evidence--
		}
		s.needs(id, fixes...)
	}
	switch event := random.IntN(40); {
	case event < 26: // new, rated anew, reverted, received or withdrawn
		for range 1 + random.IntN(6) {
			name := fmt.Sprint("p", random.IntN(12))
			if delete(lacks, name); event%2 == 0 {
				lacks[name] = history.Fix{Subject: name, Severity: history.Severity(random.IntN(5) / 4), Package: true}
			}
		}
		update(event < 6)
	case event < 32:
		s.SetDown(id, history.Kind(random.IntN(4)), "", s.Now().Unix()-random.Int64N(history.DaySeconds))
	case event < 35:
		s.Join(id, fleet.Labels{"name": fmt.Sprint(id, event), "zone": fmt.Sprint(event)})
	case event < 37:
		s.SetUnknown(id, event%2 == 0)
	case event < 38:
		s.Leave(id)
	default: // beyond the limit for the day
		for i := range 120 {
			s.Advance(s.Now().Add(time.Second))
			s.down(id, history.Kind(1+i%3))
		}
	}
}

func TestClosedReportsNeverChange(t *testing.T) {
	for seed := range uint64(20) {
		random, s := rand.New(rand.NewPCG(seed, 0)), newScript("a", "b")
		lacks := map[fleet.HostID]map[string]history.Fix{"a": {}, "b": {}}
		first := map[*api.ReportQuery]api.FleetReport{}
		for day := range time.Duration(40) {
			for hour := range time.Duration(3) {
				id := []fleet.HostID{"a", "b"}[random.IntN(2)]
				s.at(day*oneDay+(1+hour)*time.Hour).disturb(random, id, lacks[id])
			}
			s.at((day+1)*oneDay + 10*time.Minute)
			for _, deadlines := range []map[string]time.Duration{nil, {"critical": time.Hour, "high": oneDay}} {
				q := &api.ReportQuery{Since: start.Add(max(0, day-6) * oneDay), Until: start.Add((day + 1) * oneDay), By: "zone", Deadlines: deadlines}
				first[q] = s.report(t, *q)
			}
		}
		for q, was := range first {
			if diff := cmp.Diff(was, s.report(t, *q)); diff != "" {
				t.Fatalf("seed %d: the report until %s has changed:\n%s", seed, q.Until, diff)
			}
		}
	}
}
