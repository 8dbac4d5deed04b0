// Package signals has the one shape of all ways to see that something works without configuration.
//
// The agent takes readings before a change and after it, and Compare finds those that went from working to failing.
// A check is a request of afloat's own, which it can repeat in each trial, so its failure is a symptom like any other.
// A hint is read from what happened to other people's requests or jobs. A remote client can cause one, so it undoes nothing.
package signals

import (
	"slices"

	"github.com/afloat-project/afloat/internal/model/verdict"
)

// Kind is one way to see that something works.
type Kind string

// The checks.
const (
	NextStart Kind = "next-start" // a running service would start again with the files on disk
	Answer    Kind = "answer"     // a known program completes the opening of its protocol
	WayIn     Kind = "way-in"     // an administrator can still log in, and become root
	Workloads Kind = "workloads"  // a container or guest runs
)

// The hints.
const (
	Requests Kind = "requests" // a site's path answers its clients
	Logins   Kind = "logins"   // users can log in
	Jobs     Kind = "jobs"     // a timer's job passes
)

// Kinds returns all kinds, the checks first.
func Kinds() []Kind { return []Kind{NextStart, Answer, WayIn, Workloads, Requests, Logins, Jobs} }

// State is what a reading has found.
type State string

// The states of a reading.
const (
	// Unknown is no evidence: the reading could not be taken, a rate limit refused it, or someone has removed its subject.
	Unknown State = ""
	Works   State = "works"
	// NotReady is what a service shows while it starts or is overloaded, such as a timeout or the status 503.
	NotReady State = "not-ready"
	Fails    State = "fails"
)

// Subject is one thing that works or fails.
type Subject struct {
	Kind Kind `json:"kind" since:"2"`
	// Unit is the service that it belongs to. It may be empty.
	Unit string `json:"unit,omitempty" since:"2"`
	// Name is unique within the kind and unit, and is shown to people: "https://shop.example/", "container db".
	// It may leave the host, so it has no query string and no user's name.
	Name string `json:"name" since:"2"`
}

func (s Subject) String() string {
	if s.Unit == "" {
		return s.Name
	}
	return s.Name + " (" + s.Unit + ")"
}

// Reading is the state of a subject at one time. The agent stores those from before a change, and never sends one.
type Reading struct {
	Subject
	// Target is what the kind needs to take the reading again, such as an address or a container's ID.
	Target string `json:"target,omitempty"`
	// Files are programs and libraries that the subject depends on. Their packages are the first suspects.
	Files []string `json:"files,omitempty"`
	State State    `json:"state,omitempty"`
	// Detail says what happened, such as "status 500". It may leave the host.
	Detail string `json:"detail,omitempty"`
	// Relayed is set if the service has answered, and the failure may be that of another service behind it.
	Relayed bool `json:"relayed,omitempty"`
	// Overloaded is set if other clients may be why the service is NotReady.
	Overloaded bool `json:"-"`
	// Behind are the services to which a site passes its requests on.
	Behind []string `json:"-"`
}

// With returns the reading with a result.
func (r Reading) With(state State, detail string) Reading {
	r.State, r.Detail, r.Relayed, r.Overloaded = state, detail, false, false
	return r
}

// Configuration is the name of a NextStart subject that is a configuration test. The others are programs.
const Configuration = "configuration"

// OfConfiguration reports whether the reading is that of a configuration test.
func (r Reading) OfConfiguration() bool { return r.Kind == NextStart && r.Name == Configuration }

// Observation returns the failure of a check as a symptom.
func (r Reading) Observation() verdict.Observation {
	code, text := verdict.AnswerFails, r.String()+" no longer works: "
	if r.State == NotReady {
		text = r.String() + " is not ready: "
	}
	switch {
	case r.Relayed:
		code = verdict.SiteFails
	case r.OfConfiguration():
		code, text = verdict.ConfigFails, "the configuration of "+r.Unit+" fails its test: "
	case r.Kind == NextStart:
		code, text = verdict.LinkFails, r.String()+" would not start again: "
	case r.Kind == WayIn:
		code = verdict.LoginFails
	case r.Kind == Workloads:
		code = verdict.WorkloadDown
	}
	return verdict.Observation{Symptom: verdict.Symptom{Code: code, Unit: r.Unit}, Text: text + r.Detail}
}

// Readings are the readings of different subjects.
type Readings []Reading

// Of returns the reading of a subject, which is Unknown if there is none.
func (all Readings) Of(s Subject) Reading {
	if i := slices.IndexFunc(all, func(r Reading) bool { return r.Subject == s }); i >= 0 {
		return all[i]
	}
	return Reading{Subject: s}
}

// Where returns the readings that meet a condition.
func (all Readings) Where(keep func(Reading) bool) Readings {
	return slices.DeleteFunc(slices.Clone(all), func(r Reading) bool { return !keep(r) })
}

// In returns the readings with a state.
func (all Readings) In(state State) Readings {
	return all.Where(func(r Reading) bool { return r.State == state })
}

// Has reports whether a subject has a reading.
func (all Readings) Has(s Subject) bool {
	return slices.ContainsFunc(all, func(r Reading) bool { return r.Subject == s })
}

// Updated returns the readings with newer ones in place of those of the same subjects.
func (all Readings) Updated(newer Readings) Readings {
	return append(all.Where(func(r Reading) bool { return !newer.Has(r.Subject) }), newer...)
}

// Observations returns the symptom of each reading.
func (all Readings) Observations() (found []verdict.Observation) {
	for _, r := range all {
		found = append(found, r.Observation())
	}
	return found
}

// Steady returns the readings that worked both times. What fails or varies before a change says nothing about it.
func Steady(first, second Readings) Readings {
	return first.Where(func(r Reading) bool { return r.State == Works && second.Of(r.Subject).State == Works })
}

// Compare returns the readings from after a change whose subjects worked before it, and now fail or are not ready.
func Compare(before, after Readings) (failing, notReady Readings) {
	worked := after.Where(func(r Reading) bool { return before.Of(r.Subject).State == Works })
	return worked.In(Fails), worked.In(NotReady)
}
