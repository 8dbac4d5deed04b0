package converge

import (
	"slices"

	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// A retest breaks the service a second time. A harmless test spares it that: if the test fails in the trial
// that isolates a culprit, and passes in the trial that lacks only the culprits, the failure was no coincidence.

// Test is the result of one harmless test of a service. The list that has it says whether it failed or passed.
type Test struct {
	Kind verdict.Test `json:"kind"`
	Unit string       `json:"unit"`
	// Program is the executable of a link test.
	Program string `json:"program,omitempty"`
	// Inputs are the files and directories that the result may depend on.
	Inputs []string `json:"inputs,omitempty"`
	// Stamp changes if anyone but the update changes one of the inputs. It is "" if that is unknown.
	Stamp string `json:"stamp,omitempty"`
}

// sameInputs reports whether two results are of one test, and only packages can have changed between them.
func (t Test) sameInputs(other Test) bool {
	sameTest := t.Kind == other.Kind && t.Unit == other.Unit && t.Program == other.Program
	return sameTest && t.Stamp != "" && t.Stamp == other.Stamp
}

// OpenTests returns the tests that have failed in earlier trials, and would prove a fault if they passed now.
func (u Update) OpenTests() (open []Test) {
	if u.Search == nil {
		return nil
	}
	verdicts := u.Search.Rejected
	if len(u.Search.Bad) > 0 {
		verdicts = append(slices.Clip(verdicts), u.Search.Verdict)
	}
	for _, v := range verdicts {
		for _, t := range v.Tests {
			if !slices.ContainsFunc(open, t.sameInputs) {
				open = append(open, t)
			}
		}
	}
	return open
}

// provenBy returns the search with a proof for each culprit whose test has passed without it.
func (s Search) provenBy(passed []Test) Search {
	s.Rejected = slices.Clone(s.Rejected)
	for i, v := range s.Rejected {
		provable := v.Evidence.Isolated && packages.Culprit(v.Code) && !v.Disturbed
		at := slices.IndexFunc(v.Tests, func(t Test) bool { return slices.ContainsFunc(passed, t.sameInputs) })
		if provable && at >= 0 {
			s.Rejected[i].Evidence.Test, s.Rejected[i].Tests = v.Tests[at].Kind, nil
		}
	}
	return s
}
