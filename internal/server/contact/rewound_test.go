package contact

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/wire"
)

// A restarted container may keep its boot ID, and number its reports from 0 again.
func TestHostThatWentBackIsBelievedAfterSeveralReports(t *testing.T) {
	h, start := &Host{}, time.Date(2026, 11, 21, 9, 0, 0, 0, time.UTC)
	for seq := range uint64(3) {
		if h.rewound(wire.Report{Boot: "b", Seq: 1 + seq}, start.Add(time.Duration(seq)*time.Second)) {
			t.Fatalf("report %d was believed at once", 1+seq)
		}
	}
	beat := wire.Beat{Boot: "b", Seq: 3}
	if h.late.still(beat, start.Add(onItsWay)) || !h.late.still(beat, start.Add(2*onItsWay)) {
		t.Errorf("the heartbeat does not confirm the host's last report: the server remembers %d", h.late.report.Seq)
	}
}
