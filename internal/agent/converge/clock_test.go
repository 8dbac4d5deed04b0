package converge

import (
	"fmt"
	"testing"
	"time"
)

func watchedFor(period time.Duration) Journal {
	return Journal{Boot: "0", Updates: Updates{Installed: []InstalledSet{{Nonce: "n1", Watch: &WatchPeriod{Until: period}}}}}
}

// crashAfter plays a boot in which the agent only records the time, and returns the number of those records.
func crashAfter(t *testing.T, j *Journal, uptime time.Duration) (records int) {
	t.Helper()
	add := func(r Record) {
		if err := j.Add(&r); err != nil {
			t.Fatal(err)
		}
	}
	for r, needed := j.ClockRecord(); needed && r.Uptime <= uptime; r, needed = j.ClockRecord() {
		add(r)
		records++
	}
	add(Record{Kind: RecordBoot, Boot: fmt.Sprint(j.Boot, "+")})
	return records
}

func TestAWatchPeriodAddsUpBootsThatCrash(t *testing.T) {
	const period = 24 * time.Hour
	for _, boot := range []time.Duration{3 * time.Minute, 31 * time.Minute, 9 * time.Hour, 30 * period} {
		j, up := watchedFor(period), time.Duration(0)
		for len(j.Watched(0)) > 0 && up < 2*period {
			crashAfter(t, &j, boot)
			up += boot
		}
		if watched := len(j.Watched(0)) > 0; watched || up < period {
			t.Errorf("after %s in boots of %s, the update is watched: %t", up, boot, watched)
		}
	}
}

func TestTheClockIsRecordedSparingly(t *testing.T) {
	j := watchedFor(24 * time.Hour)
	if records := crashAfter(t, &j, 1000*time.Hour); records > 60 {
		t.Errorf("a watch period took %d records", records)
	}
	if records := crashAfter(t, &j, 1000*time.Hour); records > 0 {
		t.Errorf("%d records after the watch period", records)
	}
	j = watchedFor(time.Hour)
	j.Ended = true
	if r, needed := j.ClockRecord(); needed {
		t.Errorf("%+v would turn a shutdown into a crash", r)
	}
}
