package policy

import (
	"strings"
	"testing"
	"time"
)

const feedHead = "name: x\nwaves: [{size: 100%, soak: 4h}]\nunavailable: 1\n"

func TestFeedRulesInherit(t *testing.T) {
	const day = 24 * time.Hour
	text := []byte(feedHead + "target: {live: latest, feed: main}\nfeed: {minAge: 2d, high: {deadline: 10d}, critical: {minAge: 1d, urgency: emergency}}")
	want := Rules{{MinAge: 2 * day}, {MinAge: 2 * day, Deadline: 10 * day}, {MinAge: day, Emergency: true, Deadline: 10 * day}, {MinAge: day, Emergency: true, Deadline: 7 * day}}
	for _, read := range []func([]byte) (*Policy, error){Parse, parseStored} {
		p, err := read(text)
		if err != nil || p.Feed != want {
			t.Fatalf("%+v, %v", p, err)
		}
		urgent := p.ForRun(&Run{Severity: Critical})
		if urgent.Waves[0].Soak != time.Hour || p.Waves[0].Soak != 4*time.Hour {
			t.Errorf("the emergency soaks for %s, and the stored policy for %s", urgent.Waves[0].Soak, p.Waves[0].Soak)
		}
	}
}

func TestFeedMistakes(t *testing.T) {
	const target = "target: {live: latest, feed: main}\n"
	for text, want := range map[string]string{
		"target: {live: fix, feed: main}":                       "only to live: latest",
		"target: {kernel: latest, feed: main}":                  "only to live: latest",
		"target: {live: latest, feed: 'a b'}":                   "expected 1 to 64 letters",
		"target: {live: latest}\nfeed: {minAge: 1d}":            "feed applies only to",
		"target: {live: fix}\nfeed: {critical: {deadline: 1d}}": "feed applies only to",
		target + "feed: {minAge: soon}":                         "not a duration",
		target + "feed: {exploited: {urgency: now}}":            "not one of",
		target + "feed: {severe: {minAge: 1d}}":                 "severe",
		target + "feed: {exploited: {shield: true}}":            "not one of scheduled, never, now",
		target + "feed: {critical: {shield: now}}":              "only to feed.exploited",
		target + "feed: {shield: now}":                          "only to feed.exploited",
		"target: {live: fix}\nfeed: {shield: never}":            "feed applies only to",
		"target: {live: fix}\nfeed: {exploited: {shield: now}}": "feed applies only to",
		target + "fallback: reboot":                             "use debt",
	} {
		if _, err := Parse([]byte(feedHead + text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}
