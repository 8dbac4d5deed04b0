package main

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

// withLoneHosts adds two hosts without a server: one with the default settings, and one with a watch and checks.
// They get the fleet's releases and shared outages, and mishaps of their own. Those have their own random
// numbers, so that the fleet's script stays the same.
func (l *life) withLoneHosts(seed uint64) *life {
	d := &life{rng: rand.New(rand.NewPCG(seed, 11)), length: l.length, pace: 1}
	at := d.between(0, day)
	runsAt := start.Add(at).Format("15:04")
	l.setup = append(l.setup, "lone lone 1 at="+runsAt, "lone lone 1 at="+runsAt+" watch=15m checks")
	for _, e := range l.events {
		if publishes := strings.HasPrefix(e.lines[len(e.lines)-1], "publish "); !publishes || !d.chance(25) {
			continue
		}
		host, nextRun := pick(d, "lone-1", "lone-2", "lone-2"), (e.at-at+day).Truncate(day)+at
		during := nextRun + pick(d, 0, d.between(0, 15*time.Minute))
		mishap := pick(d, "service-stops", "service-stops", "service-fails", "outage", "off")
		l.at(during, fmt.Sprintf("%s %s %s", mishap, host, d.between(time.Minute, pick(d, 5*time.Minute, 90*time.Minute))))
	}
	for _, flag := range []string{"disk-full", "stale"} {
		host, from := pick(d, "lone-1", "lone-2"), d.between(0, l.length)
		l.at(from, fmt.Sprintf("flag %s %s", host, flag))
		l.at(from+d.between(time.Hour, 2*week), fmt.Sprintf("flag %s %s off", host, flag))
	}
	return l
}
