package remedy

import (
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestHostWithAShortHistoryIsOfferedAShieldWithoutOne(t *testing.T) {
	f, id := testFleet(1), kernel.ID{Release: "6.1.0-47-amd64", Version: "#1 SMP Debian 6.1.170-3", BuildID: "47"}
	f.Inventory.CVEs = cve.NewLookup(&cve.Data{
		Records: []cve.Record{{ID: "CVE-2026-1000", Files: []string{"rds.c"}, Spans: []cve.Span{"5.0:6.1.171:0123456789ab"}}},
		Kernels: []*cve.Kernel{{ID: id, Files: map[string][]string{"rds.c": {"rds"}}, Blockable: map[string][]string{"rds": nil}}}})
	r := f.Inventory.Host(f.Inventory.Hosts()[0]).Report
	r.Seq, r.Kernel, r.Abilities, r.Shield = r.Seq+1, id, []wire.Action{wire.ActionShield}, &wire.Shield{Watched: 2}
	f.Inventory.Report(r, noon)
	out, _ := policiesOf(t, f, Request{Subject: "CVE-2026-1000"})
	offers := func(step string) bool {
		return strings.Contains(step, "afloat cve shield --cve CVE-2026-1000 --module rds --days 0")
	}
	if len(out.Left) != 1 || !slices.ContainsFunc(out.Left[0].Next, offers) {
		t.Errorf("the plan leaves %+v", out.Left)
	}
}

func TestLiveOnlyLeavesOutTheReboot(t *testing.T) {
	f := testFleet(3)
	for liveOnly, steps := range map[bool]int{false: 1, true: 0} {
		out, _ := policiesOf(t, f, Request{Subject: "reboot", LiveOnly: liveOnly})
		if len(out.Steps) != steps || len(out.Left) != 1-steps {
			t.Errorf("with LiveOnly %t, the plan has the steps %+v and leaves %+v", liveOnly, out.Steps, out.Left)
		}
	}
}
