package compat

import (
	"fmt"
	"slices"
	"testing"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/test/compat/compattest"
)

// TestPolicyOfStoredFix checks that a running fix keeps its safeguards, which the log has only as policy text.
func TestPolicyOfStoredFix(t *testing.T) {
	want := []string{
		"curl within 30m0s",
		"spares databases: role=db",
		fmt.Sprint("unavailable of policy weekly: role=web, 2, absences ", policy.AbsencesCount),
		"rate of policy weekly: role=web, 5 per 1h",
		fmt.Sprint("unavailable of policy nightly: role!=db, 1, absences ", policy.FewExcused),
		fmt.Sprint("fix: , 3, absences ", policy.AllExcused),
	}
	for _, dir := range compattest.Fixtures(t, "testdata/fix-policy-9") {
		replayed := state.New()
		check(t, replayed.Apply(decode[state.Record](t, compattest.Read(t, dir, "record.json"))))
		restored, err := state.Restore(compattest.Read(t, dir, "snapshot.json"))
		check(t, err)
		for source, s := range map[string]*state.State{"log": replayed, "snapshot": restored} {
			if got := safeguards(s.Rollouts()[0].Policy); !slices.Equal(got, want) {
				t.Errorf("%s, from the %s:\ngot  %q\nwant %q", dir, source, got, want)
			}
		}
	}
}

// safeguards describes what a policy has from its section fix.
func safeguards(p *policy.Policy) []string {
	if p.Fix == nil {
		return nil
	}
	lines := []string{fmt.Sprint(p.Fix.Subject, " within ", p.Fix.Within)}
	for _, spared := range p.Fix.Spares {
		lines = append(lines, fmt.Sprintf("spares %s: %s", spared.Policy, spared.Select))
	}
	for _, b := range p.Budgets {
		limit := b.Starts.String()
		if b.Starts.Zero() {
			limit = fmt.Sprint(b.Unavailable, ", absences ", b.Absences)
		}
		if b.Inherited {
			lines = append(lines, fmt.Sprintf("%s: %s, %s", b.Name, b.Select, limit))
		}
	}
	return lines
}
