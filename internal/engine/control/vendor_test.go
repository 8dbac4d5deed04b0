package control

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/vendors"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestRunThatFindsOnlyABlockedLevelSaysSo(t *testing.T) {
	l := &scheduled{lab: newPackageLab(t, 2)}
	for _, h := range l.hosts {
		h.report.Vendor = &wire.Vendor{Name: vendors.Kpatch, Latest: "1-2", Revert: vendors.RevertLive}
	}
	l.tick(time.Minute)
	l.change(state.PolicyChange{Kind: state.PolicyApply, Text: "name: p\ntarget: {vendor: kpatch}\nwaves: [{size: 100%, soak: 10h}]", Due: true})
	l.run(5*time.Minute, 1, state.Started, "")
	l.mustDo(state.Revert, "r1")
	l.change(state.PolicyChange{Kind: state.PolicyRun})
	l.run(30*time.Minute, 1, state.Idle, reason.PackageBlocked)
}
