package publish

import (
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/model/kernel"
)

// annotate adds what the CVE data and the backports say about an entry.
func (r *run) annotate(e Entry, k kernel.ID) Entry {
	record, _ := r.data.Find(e.CVE)
	e.Severity, e.Exploited, e.Adapted = record.Severity(), record.Exploited != "", r.adapted[e.CVE].Name
	if e.State != Fixed {
		e.NextSteps = r.data.Advise(e.CVE, k).Steps()
	}
	return e
}

// refused reports whether an operator should act on a CVE. One that waits may be fixed by a later
// run, so it counts only if it is exploited.
func (e Entry) refused() bool {
	if e.State == Waiting {
		return e.Exploited
	}
	return e.State != Fixed
}

// refusal is the description of a CVE that is not fixed, and the kernels that share it.
type refusal struct {
	text    string
	kernels []string
}

func (k Report) refusalTexts() (texts []string) {
	for _, e := range k.CVEs {
		if e.refused() {
			var text strings.Builder
			line := lineWriter(&text)
			e.describe(func(indent int, s string) { line(indent-1, s) })
			texts = append(texts, text.String())
		}
	}
	return texts
}

// newRefusals returns each refusal once, except those that the previous run has reported.
func newRefusals(before, after []Report) (out []refusal) {
	reported, at := map[string][]string{}, map[string]int{}
	for _, k := range before {
		reported[k.Kernel] = k.refusalTexts()
	}
	for _, k := range after {
		for _, text := range k.refusalTexts() {
			if slices.Contains(reported[k.Kernel], text) {
				continue
			}
			if _, listed := at[text]; !listed {
				at[text], out = len(out), append(out, refusal{text: text})
			}
			out[at[text]].kernels = append(out[at[text]].kernels, k.Kernel)
		}
	}
	slices.SortStableFunc(out, func(a, b refusal) int { return slices.Compare(a.kernels, b.kernels) })
	return out
}

// RefusalText describes the fixes that a run has newly left out, each with the operator's next steps.
func (s *Status) RefusalText() string {
	var out strings.Builder
	for i, r := range s.refused {
		if i == 0 || !slices.Equal(r.kernels, s.refused[i-1].kernels) {
			out.WriteString("\nNot fixed for " + strings.Join(r.kernels, ", ") + ":\n")
		}
		out.WriteString(r.text)
	}
	return out.String()
}
