package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// fact names something that all surfaces must state alike.
type fact string

const (
	factCondition fact = "condition"       // hosts that are up to date, in need or unknown
	factStanding  fact = "standing"        // hosts that are fine, scheduled, need an operator or are unknown
	factOffline   fact = "offline"         // hosts
	factNeeds     fact = "needs"           // the open needs, and the hosts that have any
	factSince     fact = "since"           // the start of a need
	factPatched   fact = "patched"         // how often hosts received fixes
	factAvoided   fact = "reboots-avoided" // by live patches
	factOverdue   fact = "overdue"         // hosts and needs
	factResult    fact = "result"          // of a finished rollout
	factExploited fact = "exploited"       // a known-exploited CVE is under attention
	factExposed   fact = "exposed"         // the hosts that need the fix of a CVE are exposed to it
	factHealthy   fact = "healthy"         // a healthy fleet has nothing under attention
	factNextStep  fact = "next-step"       // the CLI accepts the next step of an attention item
	factExplained fact = "explained"       // a missing fix has a state, a cause and a next step
)

// source is where a value was read.
type source string

const (
	fromTruth   source = "truth"
	fromEarlier source = "earlier" // the API, at an earlier comparison
	fromAPI     source = "API"
	fromCLI     source = "CLI"
	fromPage    source = "page"
	fromMetrics source = "metrics"
	fromReport  source = "report"
)

// value is a text, or a number that lies in a range.
type value struct {
	text        string
	least, most int64
	time        bool // the numbers are Unix times
}

func number(n int) value            { return between(n, n) }
func between(least, most int) value { return value{least: int64(least), most: int64(most)} }
func text[T any](v T) value         { return value{text: fmt.Sprintf("[%v]", v)} }
func names(all []string) value      { return text(strings.Join(slices.Sorted(slices.Values(all)), " ")) }

// moment is a time that may be stated up to early before t, or late after it.
func moment(t time.Time, early, late time.Duration) value {
	return value{least: t.Add(-early).Unix(), most: t.Add(late).Unix(), time: true}
}

func (v value) agrees(w value) bool {
	return v.text == w.text && v.least <= w.most && w.least <= v.most
}

func (v value) String() string {
	format := func(n int64) string {
		if v.time {
			return time.Unix(n, 0).UTC().Format(time.Stamp)
		}
		return fmt.Sprint(n)
	}
	switch {
	case v.text != "":
		return v.text
	case v.least == v.most:
		return format(v.least)
	}
	return format(v.least) + " to " + format(v.most)
}

// topic is one instance of a fact, such as the condition of one host.
type topic struct {
	fact fact
	of   string
}

type reading struct {
	source source
	value  value
}

// sheet collects what each source states at one moment.
type sheet map[topic][]reading

func (s sheet) note(f fact, of string, from source, v value) {
	s[topic{f, of}] = append(s[topic{f, of}], reading{from, v})
}

// disagreement is a topic on which two readings differ.
type disagreement struct {
	topic
	at       time.Time
	readings []reading
}

func (d disagreement) String() string {
	var all []string
	for _, r := range d.readings {
		all = append(all, fmt.Sprintf("%s %s", r.source, r.value))
	}
	return fmt.Sprintf("%s: %s: %s: %s", d.at.Format("Mon Jan 2 15:04"), d.fact, d.of, strings.Join(all, ", "))
}

// disagreements returns them in a fixed order.
func (s sheet) disagreements(at time.Time) (all []disagreement) {
	for _, t := range slices.SortedFunc(maps.Keys(s), func(a, b topic) int { return strings.Compare(string(a.fact)+a.of, string(b.fact)+b.of) }) {
		differs := func(a reading) bool {
			return slices.ContainsFunc(s[t], func(b reading) bool { return !a.value.agrees(b.value) })
		}
		if slices.ContainsFunc(s[t], differs) {
			all = append(all, disagreement{t, at, s[t]})
		}
	}
	return all
}
