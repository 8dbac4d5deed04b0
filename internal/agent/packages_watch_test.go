package agent_test

import (
	"slices"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/base/polltest"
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

func TestABootDoesNotReopenAWatchPeriod(t *testing.T) {
	p := newPackageHost(t)
	p.limits.Proven, p.watch = time.Second, 3*time.Second
	p.start()
	p.order(1, false, packages.ThenRestart, web2)
	p.done(1)
	polltest.Until(t, "the journal to have the end of the watch period", func() bool {
		j, err := disk.ReadJournal(p.folder.State)
		must(t, err)
		next, err := j.Fold(converge.Record{Kind: converge.RecordBoot, Boot: "after a power cut"})
		must(t, err)
		return len(next.Installed) == 1 && len(next.Watched(0)) == 0
	})
}

func TestAShutdownCountsTheWholeBoot(t *testing.T) {
	p := newPackageHost(t)
	p.start()
	p.order(1, false, packages.ThenRestart, web2)
	p.done(1)
	p.stop()
	uptime, err := p.kernel.Uptime()
	must(t, err)
	must(t, agent.NewLocal(p.options()).MarkShutdown(t.Context()))
	j, err := disk.ReadJournal(p.folder.State)
	must(t, err)
	if j.StartTimes.Latest < uptime {
		t.Errorf("the journal counts %s of a boot of %s", j.StartTimes.Latest, uptime)
	}
}
