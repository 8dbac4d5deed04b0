package view

import (
	"cmp"
	"fmt"
	"path"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/advisory"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Status is a condition by which hosts are counted and filtered. A host may have several.
type Status int

// The statuses.
const (
	All Status = iota
	Online
	Offline
	Leaving // ephemeral, and offline
	UpToDate
	InNeed
	Unknown
	Overdue
	NeedsSecurity
	NeedsReboot
	Quarantined
	Observing
	Paused
	Fine
	Scheduled
	NeedsYou
	statuses
)

// Has reports whether a host has a status.
func (r *Row) Has(s Status) bool {
	switch s {
	case Online:
		return !r.Offline
	case Offline:
		return r.Offline && !r.Ephemeral
	case Leaving:
		return r.Offline && r.Ephemeral
	case UpToDate:
		return r.Condition == api.ConditionUpToDate
	case InNeed:
		return r.Condition == api.ConditionInNeed
	case Unknown:
		return r.Condition == api.ConditionUnknown
	case Fine:
		return r.Standing == api.StandingFine
	case Scheduled:
		return r.Standing == api.StandingScheduled
	case NeedsYou:
		return r.Standing == api.StandingNeedsYou
	case Overdue:
		return r.Overdue
	case NeedsSecurity:
		return r.Updates.Security > 0
	case NeedsReboot:
		return r.NeedsReboot
	case Quarantined:
		return r.Quarantined
	case Paused:
		return r.Paused
	case Observing:
		return r.Observing
	}
	return true
}

// Search is a list of lower-case words, all of which a host must match.
type Search []string

const (
	maxSearchBytes = 200
	maxSearchWords = 8
)

// ParseSearch reads free text. A word matches part of a host's name, a label's value, a fact or a live
// patch's name, or the whole ID. A word with * matches whole values, and KEY=VALUE only that label or fact.
func ParseSearch(text string) (Search, error) {
	if len(text) > maxSearchBytes {
		return nil, fmt.Errorf("the search has %d bytes (limit: %d)", len(text), maxSearchBytes)
	}
	words := strings.Fields(strings.ReplaceAll(text, ",", " "))
	if len(words) > maxSearchWords {
		return nil, fmt.Errorf("the search has %d words (limit: %d)", len(words), maxSearchWords)
	}
	for i, word := range words {
		key, value, paired := strings.Cut(word, "=")
		if _, err := path.Match(word, ""); err != nil && strings.Contains(word, "*") {
			return nil, fmt.Errorf("%q is not a valid pattern", word)
		}
		if paired && (strings.HasSuffix(key, "!") || strings.HasPrefix(value, "=")) {
			return nil, fmt.Errorf("%q is selector syntax: enter it as the selector", word)
		}
		if words[i] = strings.ToLower(word); paired {
			words[i] = key + "=" + strings.ToLower(value)
		}
	}
	return words, nil
}

func (s Search) matches(r *Row) bool {
	for _, word := range s {
		if !matchesWord(r, word) {
			return false
		}
	}
	return true
}

func matchesWord(r *Row, word string) bool {
	if key, pattern, paired := strings.Cut(word, "="); paired {
		value, ok := r.Labels.Fact(key)
		return ok && matchesPattern(pattern, strings.ToLower(value))
	}
	if !strings.Contains(word, "*") {
		return strings.Contains(r.text, word) || string(r.ID) == word
	}
	if !strings.ContainsAny(word, `?[\`) { // most hosts fail this faster test
		for literal := range strings.SplitSeq(word, "*") {
			if !strings.Contains(r.text, literal) {
				return false
			}
		}
	}
	for value := range strings.Lines(r.text) {
		if matchesPattern(word, strings.TrimSuffix(value, "\n")) {
			return true
		}
	}
	return false
}

func matchesPattern(pattern, value string) bool {
	if !strings.Contains(pattern, "*") {
		return value == pattern
	}
	ok, _ := path.Match(pattern, value) // ParseSearch has checked the pattern
	return ok
}

// Query selects one page of hosts.
type Query struct {
	Search Search
	Select fleet.Selector
	// Keep is a further filter, or nil.
	Keep   func(*Row) bool
	Status Status
	// By is a label or fact by which to count the matching hosts, or "".
	By string
	// Sort is "status", "kernel", "updates" or "cves". Anything else sorts by name, as ties do.
	Sort string
	Desc bool
	// Offset and Limit select the page. An offset beyond the end selects the last page.
	Offset, Limit int
}

// Result is the answer to a query.
type Result struct {
	Rows []*Row
	// Counts has the number of hosts with each status, among those that match Search, Select and Keep.
	Counts [statuses]int
	// Groups counts all matching hosts by the value of By.
	Groups map[string]int
}

// Query answers q in one pass over the hosts, and sorts only as many as the page needs.
func (s *Snapshot) Query(q Query) Result {
	out := Result{Groups: map[string]int{}}
	order := ordering(q.Sort)
	top := NewTop(q.Offset+q.Limit, func(a, b *Row) int {
		if q.Desc {
			return cmp.Or(order(b, a), byName(a, b))
		}
		return cmp.Or(order(a, b), byName(a, b))
	})
	for _, r := range s.rows {
		if !q.Select.Matches(r.Labels) || !q.Search.matches(r) || q.Keep != nil && !q.Keep(r) {
			continue
		}
		for status := range statuses {
			if r.Has(status) {
				out.Counts[status]++
			}
		}
		if !r.Has(q.Status) {
			continue
		}
		if q.By != "" {
			value, _ := r.Labels.Fact(q.By)
			out.Groups[value]++
		}
		top.Add(r)
	}
	if first := top.Sorted(); len(first) > 0 {
		out.Rows = first[min(q.Offset, (len(first)-1)/q.Limit*q.Limit):]
	}
	return out
}

func byName(a, b *Row) int { return int(a.rank - b.rank) }

func ordering(key string) func(a, b *Row) int {
	switch key {
	case "status":
		return func(a, b *Row) int { return a.trouble() - b.trouble() }
	case "kernel":
		return func(a, b *Row) int { return CompareNatural(a.Kernel.Release, b.Kernel.Release) }
	case "updates":
		return func(a, b *Row) int { return a.Updates.compare(b.Updates) }
	case "cves":
		return func(a, b *Row) int { return a.cveRank() - b.cveRank() }
	}
	return byName
}

// trouble ranks a host by how much attention it needs.
func (r *Row) trouble() int {
	switch {
	case r.Offline:
		return 7
	case r.Quarantined:
		return 6
	case r.Overdue:
		return 5
	case r.Standing == api.StandingNeedsYou:
		return 4
	case r.Condition == api.ConditionUnknown:
		return 3
	case r.NeedsReboot:
		return 2
	case r.Condition == api.ConditionInNeed:
		return 1
	}
	return 0
}

// compare orders unknown lists first, then by severity, security updates and all updates.
func (u *Updates) compare(v *Updates) int {
	switch {
	case u == v:
		return 0
	case !u.Known:
		return -1
	case !v.Known:
		return 1
	}
	return cmp.Or(advisory.Rank(u.Severity)-advisory.Rank(v.Severity), u.Security-v.Security, u.Count-v.Count)
}
