package agent_test

import (
	"slices"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestAWatchPeriodReportsASymptomForAsLongAsItLasts(t *testing.T) {
	p := newPackageHost(t)
	p.limits.Proven, p.watch = time.Second, time.Hour
	p.start()
	p.order(1, false, packages.ThenRestart, web2)
	p.done(1)
	p.server.order(p.desired(2, "")) // the update's lease ends
	p.server.wait(p.id, "the next order", func(r wire.Report) bool { return r.Generation == 2 })

	p.with(func() { p.sick = true })
	r := p.server.wait(p.id, "a symptom", func(r wire.Report) bool { return len(r.Troubles) > 0 })
	got := r.Troubles[0]
	if r.Phase == wire.PhaseFailed || got.Nonce != "n1" || got.Symptom.Code != verdict.HostCheck || !slices.Equal(got.Suspects, []packages.Package{web2}) {
		t.Errorf("the report is %+v", r)
	}

	p.stop()
	p.server.order(p.desired(3, ""))
	p.start()
	if r := p.server.wait(p.id, "the next order", func(r wire.Report) bool { return r.Generation == 3 }); len(r.Troubles) != 1 {
		t.Errorf("a restart of the agent looks like a recovery: %+v", r)
	}

	p.with(func() { p.sick = false })
	p.server.wait(p.id, "the recovery", func(r wire.Report) bool { return r.Generation == 3 && len(r.Troubles) == 0 })
	p.has("2", "prepare drain install restart return")
}
