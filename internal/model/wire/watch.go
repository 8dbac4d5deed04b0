package wire

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// Trouble is a symptom that a host in rotation has now, within the watch period of an update. It is
// reported once it has lasted or has kept coming back, and until it ends. See Desired.Watch.
type Trouble struct {
	// Nonce is that of the newest install order that the symptom has followed.
	Nonce   string          `json:"nonce,omitempty" since:"2"`
	Symptom verdict.Symptom `json:"symptom,omitzero" since:"2"`
	// Detail describes the symptom for people, and UnitLog has the last log lines of its unit.
	Detail  string `json:"detail,omitempty" since:"2"`
	UnitLog string `json:"unit_log,omitempty" since:"2"`
	// Suspects are the watched updates that may have caused it, the likeliest ones if the host can
	// tell. They may be of several orders, and one package stands for its whole update. There are none
	// if the symptom's code is Outside.
	Suspects []packages.Package `json:"suspects,omitempty" since:"2"`
	// Holds is set for an Outside symptom that must stop the spread all the same: it began during the run,
	// so a package's script may be the cause, or the checks fail while it lasts.
	Holds bool `json:"holds,omitempty" since:"2"`
	// LeftFailed is set for a service that failed during someone else's stop, and is still failed after it.
	LeftFailed bool `json:"left_failed,omitempty" since:"2"`
}

// Limits of Report.Troubles.
const (
	MaxTroubles = 4
	MaxSuspects = 300
)

// AnyFailure reports whether some troubles show a failure, or leave one open. A stop for a backup does neither.
func AnyFailure(all []Trouble) bool {
	return slices.ContainsFunc(all, func(t Trouble) bool { return t.Symptom.Code.Unhealthy() || t.Holds || t.LeftFailed })
}

// SameTroubles reports whether two reports have the same troubles, whatever their texts.
func SameTroubles(a, b []Trouble) bool {
	return slices.EqualFunc(a, b, func(x, y Trouble) bool {
		return x.Nonce == y.Nonce && x.Symptom == y.Symptom && x.Holds == y.Holds && x.LeftFailed == y.LeftFailed && slices.Equal(x.Suspects, y.Suspects)
	})
}

func boundTroubles(all []Trouble) error {
	if len(all) > MaxTroubles {
		return fmt.Errorf("too many troubles: %d (limit: %d)", len(all), MaxTroubles)
	}
	for i := range all {
		t := &all[i]
		if len(t.Suspects) > MaxSuspects {
			return fmt.Errorf("trouble: too many suspects: %d (limit: %d)", len(t.Suspects), MaxSuspects)
		}
		t.Detail, t.UnitLog = Line(t.Detail, MaxSymptom), Plain(t.UnitLog, MaxUpdateLog)
		err := cmp.Or(checkName(t.Nonce, maxNonce), boundSymptom(&t.Symptom))
		for _, p := range t.Suspects {
			err = cmp.Or(err, p.Validate())
		}
		if err != nil {
			return fmt.Errorf("trouble: %w", err)
		}
	}
	return nil
}

func boundSymptom(s *verdict.Symptom) error {
	s.Unit = Line(s.Unit, maxName)
	return checkName(string(s.Code), maxID)
}

// boundEvidence keeps a host from counting more than its own tries.
func boundEvidence(e *verdict.Evidence) error {
	const most = 2 * (verdict.MaxTries + 1)
	e.Failures, e.Cures, e.Shared = min(max(e.Failures, 0), most), min(max(e.Cures, 0), most), false
	return cmp.Or(boundSymptom(&e.Symptom), checkName(string(e.Test), maxID))
}
