package wire

import (
	"slices"

	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/signals"
)

// Seen is what the signals have shown of a host's last package update. It is never changed after it was
// made or decoded, so reports may share it.
type Seen struct {
	// Nonce is that of the order.
	Nonce string `json:"nonce,omitempty" since:"2"`
	// The next five are those of signals.Seen.
	Working   []signals.Subject `json:"working,omitempty" since:"2"`
	More      int               `json:"more,omitempty" since:"2"`
	Unchecked []string          `json:"unchecked,omitempty" since:"2"`
	Untested  []string          `json:"untested,omitempty" since:"2"`
	Workloads signals.Revived   `json:"workloads,omitzero" since:"2"`
	// PolicyChecks is set if the update has passed the checks of its policy too. They count for every service.
	PolicyChecks bool `json:"policy_checks,omitempty" since:"2"`
}

// Limits of the texts in Seen and in hints, in bytes. They keep both within about 40 KB.
const (
	maxSignalName = 160
	MaxHintErrors = 600
)

// Equal reports whether two values are the same. Either may be nil.
func (s *Seen) Equal(o *Seen) bool {
	if s == nil || o == nil || s == o {
		return s == o
	}
	return s.Nonce == o.Nonce && s.PolicyChecks == o.PolicyChecks && s.shown().Equal(o.shown())
}

func (s *Seen) shown() signals.Seen {
	return signals.Seen{Working: s.Working, More: s.More, Unchecked: s.Unchecked, Untested: s.Untested, Workloads: s.Workloads}
}

// SeenOf returns Report.Seen for an order, within the limits of a report.
func SeenOf(nonce string, s signals.Seen, policyChecks bool) *Seen {
	names := func(all []string) []string {
		return fitted(all, signals.MaxSeen, func(name string) string { return Line(name, maxSignalName) })
	}
	const maxMore = 10_000
	return &Seen{Nonce: Line(nonce, maxNonce), PolicyChecks: policyChecks,
		Working: fitted(s.Working, signals.MaxSeen, fitSubject), More: min(max(s.More, 0), maxMore),
		Unchecked: names(s.Unchecked), Untested: names(s.Untested),
		Workloads: signals.Revived{Started: names(s.Workloads.Started), Ended: names(s.Workloads.Ended)},
	}
}

func (r *Report) boundSignals() {
	r.Hints = FitHints(r.Hints)
	if s := r.Seen; s != nil {
		r.Seen = SeenOf(s.Nonce, s.shown(), s.PolicyChecks)
	}
}

// FitHints returns a copy of some hints within the limits of a report. It cuts and never refuses: a
// remote client chooses parts of a hint, and must not be able to get a host's reports refused.
func FitHints(all []signals.Hint) []signals.Hint {
	return fitted(all, signals.MaxHints, func(h signals.Hint) signals.Hint {
		suspects := slices.Clone(h.Suspects[:min(len(h.Suspects), signals.MaxSuspects)])
		return signals.Hint{Subject: fitSubject(h.Subject), Nonce: Line(h.Nonce, maxNonce), Detail: Line(h.Detail, MaxSymptom), Errors: Plain(h.Errors, MaxHintErrors),
			Suspects: slices.DeleteFunc(suspects, func(p packages.Package) bool { return p.Validate() != nil })}
	})
}

// SameHints reports whether two reports have the same hints, whatever their texts.
func SameHints(a, b []signals.Hint) bool {
	return slices.EqualFunc(a, b, func(x, y signals.Hint) bool {
		return x.Subject == y.Subject && x.Nonce == y.Nonce && slices.Equal(x.Suspects, y.Suspects)
	})
}

func fitSubject(s signals.Subject) signals.Subject {
	return signals.Subject{Kind: signals.Kind(Line(string(s.Kind), maxNonce)), Unit: Line(s.Unit, maxSignalName), Name: Line(s.Name, maxSignalName)}
}

// fitted returns the first elements of a list, each passed through fit.
func fitted[T any](all []T, most int, fit func(T) T) (out []T) {
	for _, x := range all[:min(len(all), most)] {
		out = append(out, fit(x))
	}
	return out
}
