package reports

import (
	"cmp"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/history"
)

// maxOverdueFixes bounds the fixes that one report names. It leaves one for each host of the longest list.
const maxOverdueFixes = api.MaxReportLimit

// compareDue orders needs by their deadline.
func (c *calculation) compareDue(a, b *history.Interval) int {
	return cmp.Or(cmp.Compare(a.Since+c.deadlines[a.Severity], b.Since+c.deadlines[b.Severity]), cmp.Compare(a.Severity, b.Severity), cmp.Compare(a.Note, b.Note))
}

func (c *calculation) overdue() (rows []api.OverdueHost, total int, err error) {
	var all []*history.Interval
	for _, slot := range c.selected {
		if iv := c.members[slot].mostOverdue; iv != nil {
			all = append(all, iv)
		}
	}
	first := sortedPage(c.query, all, func(a, b *history.Interval) int {
		if order := c.compareDue(a, b); order != 0 {
			return order
		}
		return compareNames(c.snapshot.Members[a.Member], c.snapshot.Members[b.Member])
	})
	needs, err := c.overdueNeeds(first)
	rows = []api.OverdueHost{}
	for _, iv := range first {
		m, f := c.snapshot.Members[iv.Member], c.overdueFix(iv, iv.Note)
		row := api.OverdueHost{ID: string(m.Host), Name: m.Name, Severity: f.Severity, Fix: f.Fix, Since: f.Since, Due: f.Due}
		row.Fixes, row.OmittedFixes = c.overdueFixes(needs[iv.Member], min(history.MaxNames, maxOverdueFixes/len(first)))
		rows = append(rows, row)
	}
	return rows, len(all), err
}

// overdueNeeds returns all overdue needs of the members that have the given ones. It reads only the
// days that cover the end of the period, so that scan need not keep them for every member.
func (c *calculation) overdueNeeds(listed []*history.Interval) (map[int][]*history.Interval, error) {
	if len(listed) == 0 {
		return nil, nil
	}
	needs := make(map[int][]*history.Interval, len(listed))
	for _, iv := range listed {
		needs[iv.Member] = nil
	}
	return needs, c.snapshot.Each(c.until, c.until, func(iv *history.Interval) {
		if iv.Kind != history.Patched && iv.Kind != history.Needed || iv.Until <= c.until || c.until <= iv.Since+c.deadlines[iv.Severity] {
			return
		}
		if found, wanted := needs[iv.Member]; wanted {
			needs[iv.Member] = append(found, new(*iv))
		}
	})
}

// overdueFixes returns the first fixes of one host's overdue needs, and the number of the others.
// The result does not depend on how later patches have divided the needs into intervals.
func (c *calculation) overdueFixes(needs []*history.Interval, limit int) (fixes []api.OverdueFix, omitted int) {
	slices.SortFunc(needs, c.compareDue)
	closed := c.until <= c.snapshot.Now-history.ClosesAfter
	var each []*history.Interval
	add := func(iv history.Interval, name string) {
		iv.Note, each = name, append(each, &iv)
	}
	for i, iv := range needs {
		// A patch keeps only the names of fixes that are past their default deadline.
		mayLoseNames := closed && c.until-iv.Since <= int64(history.Deadline(iv.Severity).Seconds())
		switch {
		case mayLoseNames && i > 0:
		case mayLoseNames || iv.Names == "":
			add(*iv, iv.Note)
		default:
			omitted += iv.Count
			for name := range strings.SplitSeq(iv.Names, "\n") {
				add(*iv, name)
				omitted--
			}
		}
	}
	slices.SortFunc(each, c.compareDue)
	each = slices.CompactFunc(each, func(a, b *history.Interval) bool { return c.compareDue(a, b) == 0 })
	for _, iv := range each[:min(len(each), limit)] {
		fixes = append(fixes, c.overdueFix(iv, iv.Note))
	}
	return fixes, omitted + len(each) - len(fixes)
}

func (c *calculation) overdueFix(iv *history.Interval, name string) api.OverdueFix {
	return api.OverdueFix{Severity: iv.Severity.String(), Fix: name, Since: timeOf(iv.Since), Due: timeOf(iv.Since + c.deadlines[iv.Severity])}
}
