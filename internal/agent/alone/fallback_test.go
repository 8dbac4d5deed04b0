package alone

import (
	"fmt"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/standalone"
)

const day = 24 * time.Hour

// playFallback returns the runs of some hosts in the 30 days after their server has died, and the most that start within 5 minutes.
func playFallback(t *testing.T, hosts int, slot func(int) Slot, heard func(now time.Time) bool) (runs, peak int) {
	t.Helper()
	window, err := standalone.ParseWindow("Sat,Sun 22:00-04:00")
	if err != nil {
		t.Fatal(err)
	}
	s := standalone.Settings{FallbackAfter: 7 * day, FallbackWindow: window}
	start := time.Date(2026, time.March, 2, 12, 0, 0, 0, time.UTC)
	contact, last := start, make([]time.Time, hosts)
	for now := start; now.Sub(start) < 30*day; now = now.Add(5 * time.Minute) {
		if heard(now) {
			contact = now
		}
		starting := 0
		for h := range hosts {
			if !NextFallback(s, slot(h), contact, last[h], now).After(now) {
				last[h], starting = now, starting+1
			}
		}
		if starting > 0 && (!window.Open(now) || now.Sub(contact) < s.FallbackAfter) {
			t.Fatalf("a host updates itself at %s", now)
		}
		runs, peak = runs+starting, max(peak, starting)
	}
	return runs, peak
}

func TestFallbackIsSpreadOverItsWindow(t *testing.T) {
	const hosts, windows = 40, 6
	own, dead := func(h int) Slot { return Slot{Host: fmt.Sprint("h", h)} }, func(time.Time) bool { return false }
	if runs, peak := playFallback(t, hosts, own, dead); runs != hosts*windows || peak > hosts/8 {
		t.Errorf("%d runs, up to %d at once", runs, peak)
	}
	if _, peak := playFallback(t, 3, func(int) Slot { return Slot{Host: "copy"} }, dead); peak != 3 {
		t.Errorf("control: only %d of 3 hosts with one ID run at once", peak)
	}
	if runs, _ := playFallback(t, 3, own, func(now time.Time) bool { return now.Weekday() == time.Tuesday }); runs > 0 {
		t.Errorf("%d runs although the server answers once a week", runs)
	}
	if at := NextFallback(standalone.Defaults(), Slot{}, time.Time{}, time.Time{}, time.Now()); !at.IsZero() {
		t.Errorf("the default settings fall back at %s", at)
	}
}

func TestTurnsKeepHostsApart(t *testing.T) {
	const hosts, length = 100, 4 * time.Hour
	tooClose := func(slot func(int) Slot) (pairs int) {
		for opening := range int64(10) {
			var offsets []time.Duration
			for h := range hosts {
				own := slot(h).offset(time.Unix(opening*86400, 0), length)
				for earlier, other := range offsets {
					if (own - other).Abs() < length/time.Duration(3*(h-earlier)) {
						pairs++
					}
				}
				offsets = append(offsets, own)
			}
		}
		return pairs
	}
	if pairs := tooClose(func(h int) Slot { return Slot{fmt.Sprint(h), uint32(99_000 + h)} }); pairs > 0 {
		t.Errorf("%d pairs of hosts start too close to each other", pairs)
	}
	if tooClose(func(h int) Slot { return Slot{Host: fmt.Sprint(h)} }) == 0 {
		t.Error("control: hosts without a turn never start close to each other")
	}
}
