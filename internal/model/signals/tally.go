package signals

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"
)

// Outcome is how a request, a login or a job has ended.
type Outcome int

// The outcomes.
const (
	Passed Outcome = iota
	Failed
	// Retracted turns a login that has just passed into a failure: its session could not start.
	Retracted
)

// Client is who has logged in, or tried to. It stays on the host. A log may omit one of its fields.
// For a request, both are the part of its path that may be a user's name.
type Client struct {
	User string `json:"user,omitempty"`
	From string `json:"from,omitempty"`
}

// Event is the end of one request, login or job.
type Event struct {
	Subject
	Client
	At      time.Time
	Outcome Outcome
	// Cause describes a failure, such as "status 502". It may leave the host.
	Cause string
	// Size is that of the response, in bytes. It is set only if several sites share the subject.
	Size int
}

// Counts are the events of one period.
type Counts struct {
	Passed int `json:"passed,omitempty"`
	Failed int `json:"failed,omitempty"`
	// Sizes counts the passes by sizeClass. Only their sizes tell the sites of one log apart.
	Sizes map[int]int `json:"sizes,omitempty"`
}

// sizeClass has four classes for each doubling.
func sizeClass(size int) int { return int(4 * math.Log2(float64(size))) }

// Tally is what has happened to a subject, or to one client of it, before a change and after it.
type Tally struct {
	Subject
	Client
	Before Counts `json:"before"`
	After  Counts `json:"after,omitzero"`
	// Worked is the time of the last pass in Before.
	Worked time.Time `json:"worked"`
	// LastPass is that of the last pass in After. Recent counts the passes that can still be retracted.
	LastPass time.Time `json:"last_pass,omitzero"`
	Recent   int       `json:"recent,omitempty"`
	// First and Last are the times of the failures in After, and Cause describes the last.
	First time.Time `json:"first,omitzero"`
	Last  time.Time `json:"last,omitzero"`
	Cause string    `json:"cause,omitempty"`
}

// retractWithin is how soon after a login its session must fail.
const retractWithin = 2 * time.Second

func (t *Tally) retractable(at time.Time) bool {
	return t.Recent > 0 && at.Sub(t.LastPass) <= retractWithin
}

func (t *Tally) count(e Event) {
	switch e.Outcome {
	case Passed:
		if !t.retractable(e.At) {
			t.Recent = 0
		}
		t.After.Passed, t.Recent, t.LastPass = t.After.Passed+1, t.Recent+1, e.At
		if e.Size > 0 && t.After.Sizes == nil {
			t.After.Sizes = map[int]int{}
		}
		if e.Size > 0 {
			t.After.Sizes[sizeClass(e.Size)]++
		}
		return
	case Retracted:
		t.After.Passed, t.Recent = t.After.Passed-1, t.Recent-1
	}
	if t.After.Failed == 0 {
		t.First = e.At
	}
	t.After.Failed, t.Last, t.Cause = t.After.Failed+1, e.At, e.Cause
}

// tolerance is how many passes make up for one earlier failure of a request or login, such as one during a deployment.
const tolerance = 10

// asBaseline returns a tally with the later period as its earlier one, and reports whether the subject worked steadily in it.
func (t Tally) asBaseline() (Tally, bool) {
	endsWell := t.After.Passed > 0 && t.Recent > 0 && !t.Last.After(t.LastPass)
	rarelyFails := t.Kind != Jobs && t.After.Failed*tolerance <= t.After.Passed
	return Tally{Subject: t.Subject, Client: t.Client, Before: t.After, Worked: t.LastPass}, endsWell && (t.After.Failed == 0 || rarelyFails)
}

// index finds the tallies of a subject.
type index map[Subject][]*Tally

// of returns the tally to which an event belongs, or nil. A user's pass counts from any address. A failure counts only
// from one that the user has logged in from, because anybody can try a name.
func (x index) of(e Event) *Tally {
	var similar *Tally
	for _, t := range x[e.Subject] {
		var matches bool
		switch {
		case e.Outcome == Retracted:
			matches = t.User == e.User && t.retractable(e.At)
		case t.Client == e.Client:
			return t
		case e.User == "":
			matches = t.From == e.From
		default:
			matches = t.User == e.User && (e.Outcome == Passed || e.From == "")
		}
		if matches && similar == nil {
			similar = t
		}
	}
	return similar
}

// Limits of the baseline of one log: the tallies while it is read, and those that are kept.
const (
	maxCandidates = 4096
	maxSteady     = 512
)

// Baseline collects the events of one log from before a change, oldest first. Its zero value is empty.
type Baseline struct {
	index index
	all   []*Tally
}

// Add counts an event.
func (b *Baseline) Add(e Event) {
	t := b.index.of(e)
	namesClient := e.Outcome != Retracted && (e.User == "") == (e.From == "")
	isNew := namesClient && (t == nil || t.Client != e.Client)
	if isNew && len(b.all) == maxCandidates {
		return
	}
	if isNew {
		if b.index == nil {
			b.index = index{}
		}
		t = &Tally{Subject: e.Subject, Client: e.Client}
		b.index[e.Subject], b.all = append(b.index[e.Subject], t), append(b.all, t)
	}
	if t != nil {
		t.count(e)
	}
}

// Steady returns the tallies of what has worked, the busiest first. What fails or varies before a change says nothing about it.
func (b *Baseline) Steady() (all Tallies) {
	for _, t := range b.all {
		if before, steady := t.asBaseline(); steady {
			all = append(all, before)
		}
	}
	slices.SortStableFunc(all, func(a, b Tally) int { return cmp.Compare(b.Before.Passed, a.Before.Passed) })
	return slices.Clone(all[:min(len(all), maxSteady)])
}

// Tallies are those of different subjects or clients.
type Tallies []Tally

// Where returns the tallies that meet a condition.
func (all Tallies) Where(keep func(Tally) bool) Tallies {
	return slices.DeleteFunc(slices.Clone(all), func(t Tally) bool { return !keep(t) })
}

// showsWithin is how soon after an update a request or login must begin to fail. A job may not be due for weeks.
const showsWithin = 24 * time.Hour

// Counting returns a copy of the tallies, and a function that counts in that copy an event from after an update.
func (all Tallies) Counting(updated time.Time) (Tallies, func(Event)) {
	all, x := slices.Clone(all), index{}
	for i := range all {
		t := &all[i]
		t.After.Sizes, x[t.Subject] = maps.Clone(t.After.Sizes), append(x[t.Subject], t)
	}
	return all, func(e Event) {
		t := x.of(e)
		if t == nil {
			return
		}
		tooEarly := e.At.Before(updated.Truncate(time.Second)) // it has waited in the program's buffer
		tooLate := e.Kind != Jobs && t.After.Failed == 0 && e.At.Sub(updated) > showsWithin
		if !tooEarly && !tooLate {
			t.count(e)
		}
	}
}

// Forgetting returns the tallies without the failures of some subjects, which then have to show again.
func (all Tallies) Forgetting(which func(Subject) bool) Tallies {
	all = slices.Clone(all)
	for i := range all {
		if t := &all[i]; which(t.Subject) {
			t.After.Failed, t.First, t.Last, t.Cause = 0, time.Time{}, time.Time{}, ""
		}
	}
	return all
}

// Renewed returns the tallies for the next change. What has worked since the last one gets that as its baseline.
// What has failed is dropped, unless it is part of a finding.
func (all Tallies) Renewed() Tallies {
	next := all.ofFindings()
	for _, t := range all {
		before, steady := t.asBaseline()
		switch {
		case t.After.Passed+t.After.Failed == 0:
			next = append(next, t)
		case steady && t.works():
			next = append(next, before)
		}
	}
	return next
}

// Replacing returns a new baseline with what it lacks of an earlier one: the findings, and the jobs that have not run yet.
func (all Tallies) Replacing(earlier Tallies) Tallies {
	due := earlier.Where(func(t Tally) bool { return t.Kind == Jobs && t.After.Passed+t.After.Failed == 0 })
	return append(append(earlier.ofFindings(), due...).Where(func(t Tally) bool {
		return !slices.ContainsFunc(all, func(n Tally) bool { return n.Subject == t.Subject && n.Client == t.Client })
	}), all...)
}
