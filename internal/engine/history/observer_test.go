package history

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

var (
	start     = time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	oldKernel = kernel.ID{Release: "6.1.0-55-amd64", Version: "#1 SMP Debian 6.1.192-1 (2026-10-30)", BuildID: "0123456789abcdef"}
)

// rig is a fleet of the host h, and of another that keeps the server from thinking itself deaf.
type rig struct {
	Fleet
	*Observer
	report wire.Report
	silent bool
}

func newRig() *rig {
	r := &rig{Fleet: Fleet{state.New(), inventory.NewInventory(), start}, report: wire.Report{Host: "h", Boot: "1", Kernel: oldKernel, Phase: wire.PhaseIdle}}
	r.Inventory.Enrol("h", "h", fleet.Labels{"zone": "a"}, fleet.ModeAct)
	r.Inventory.Enrol("other", "other", nil, fleet.ModeAct)
	r.Observer = NewObserver(NewRecorder(start), r.Fleet)
	return r.say(func(*wire.Report) {})
}

// until lets time pass, with a heartbeat every ten seconds.
func (r *rig) until(second int) *rig {
	for r.Now.Before(start.Add(time.Duration(second) * time.Second)) {
		r.Now = r.Now.Add(10 * time.Second)
		if r.Inventory.Heard("other", r.Now); !r.silent {
			r.Inventory.Heard("h", r.Now)
		}
		r.Sweep(r.Fleet)
	}
	return r
}

func (r *rig) say(change func(*wire.Report)) *rig {
	change(&r.report)
	r.silent = false
	r.Inventory.Report(r.report, r.Now)
	r.Host(r.Fleet, "h")
	return r
}

func (r *rig) pending(updates ...packages.Update) *rig {
	list := &packages.List{Format: packages.RPM, Updates: updates}
	return r.say(func(w *wire.Report) { w.Updates = wire.Updates{Digest: list.Digest(), List: list} })
}

func update(name, severity string) packages.Update {
	return packages.Update{Package: packages.Package{Name: name, Version: "2"}, Security: true, Advisories: []packages.Advisory{{ID: "RHSA-1", Severity: severity}}}
}

func (r *rig) expect(t *testing.T, want ...string) {
	t.Helper()
	names := map[Kind]string{OutByAfloat: "afloat", OutByOther: "drained", Offline: "offline", Patched: "patched", Needed: "needed"}
	var got []string
	err := r.Snapshot().Each(0, Open, func(iv *Interval) {
		if iv.Kind == ListUnknown { // see TestUnknownFollowsTheInventory
			return
		}
		text := fmt.Sprintf("%s %d-", names[iv.Kind], iv.Since-start.Unix())
		if iv.Until != Open {
			text += fmt.Sprint(iv.Until - start.Unix())
		}
		if !iv.Kind.Down() {
			text += fmt.Sprintf(" %s %s", iv.Severity, iv.Note)
		}
		got = append(got, text)
	})
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("error %v, intervals:\n%s\nwant:\n%s", err, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestDowntime(t *testing.T) {
	r := newRig()
	r.until(100).say(func(w *wire.Report) { w.Phase = wire.PhasePerforming }) // an action without a drain
	r.until(200).say(func(w *wire.Report) { w.Phase, w.Out = wire.PhaseIdle, true })
	r.until(300).say(func(w *wire.Report) { w.Out = false })
	r.until(400).silent = true // a reboot that is too short to be missed
	r.until(460).say(func(w *wire.Report) { w.Boot, w.UptimeS = "2", 20 })
	r.until(500).silent = true // nothing but a few lost heartbeats
	r.until(600).silent = false
	r.until(700).silent = true
	r.until(1500).silent = false
	r.until(1600).say(func(w *wire.Report) { w.Going = wire.GoingOff }).silent = true
	r.until(1610).expect(t, "drained 200-300", "offline 400-460", "offline 700-1510", "offline 1600-")
}

func TestOutageOutlastsARestart(t *testing.T) {
	r := newRig()
	r.until(100).silent = true
	r.until(500).Inventory.Listen(r.Now)
	r.until(1000).expect(t, "offline 100-")
}

func TestUnknownListIsNoPatch(t *testing.T) {
	r := newRig().pending(update("curl", "high"), packages.Update{Package: packages.Package{Name: "tzdata"}})
	r.until(10).say(func(w *wire.Report) { w.Updates = wire.Updates{} })
	r.until(20).say(func(w *wire.Report) { w.Updates.Digest = "not sent yet" })
	r.until(30).pending().expect(t, "patched 0-30 high curl RHSA-1")
}

func TestUnknownFollowsTheInventory(t *testing.T) {
	r := newRig()
	expect := func(when string, want bool) {
		t.Helper()
		if got := r.member("h").Unknown != 0; got != want {
			t.Errorf("%s: unknown is %v", when, got)
		}
	}
	expect("without a list", true)
	r.until(10).pending().silent = true
	r.until(130)
	expect("at the offline limit", false)
	r.until(140)
	expect("past the offline limit", true)
	r.silent = false
	r.until(150)
	expect("online again", false)
	r.say(func(w *wire.Report) { w.Updates = wire.Updates{Digest: "not sent yet"} })
	expect("before a new list arrives", true)
}

func TestKernelUpdateCountsAtTheBoot(t *testing.T) {
	r := newRig().pending(update("curl", "low"), update("kernel-core", "critical"))
	r.until(10).report.Pending.Kernel = "6.1.0-56-amd64"
	r.pending()
	r.until(50).say(func(w *wire.Report) { w.Pending.Kernel, w.Kernel.Release = "", "6.1.0-56-amd64" })
	r.expect(t, "patched 0-10 low curl RHSA-1", "patched 0-50 critical kernel-core RHSA-1")
}

func TestLivePatches(t *testing.T) {
	r := newRig()
	r.Inventory.Learn(cve.NewLookup(&cve.Data{Records: []cve.Record{{ID: "CVE-2026-1001", Spans: []cve.Span{"5.0:6.1.199:"}, Vector: "CVSS:3.1/AV:L/AC:L/PR:L/UI:N/S:U/C:H/I:H/A:H"}}}))
	first := bundle.Manifest{Name: "first", Kernel: oldKernel, Sources: []bundle.Source{{SHA256: "1"}}}
	second := bundle.Manifest{Name: "second", Kernel: oldKernel, Sources: []bundle.Source{{SHA256: "1"}, {SHA256: "2"}}, CVEs: []string{"CVE-2026-1001"}}
	mistake := bundle.Manifest{Name: "mistake", Kernel: oldKernel}
	r.Inventory.Bundle("first", first, false)
	r.Inventory.Bundle("elsewhere", bundle.Manifest{Name: "elsewhere"}, false)
	r.until(10).Inventory.Bundle("second", second, false)
	r.until(20).Inventory.Bundle("mistake", mistake, false)
	r.until(30).Inventory.Bundle("mistake", mistake, true)
	r.until(40).say(func(w *wire.Report) { w.Live = []wire.LivePatch{{Bundle: "second", Enabled: true, Transition: true}} })
	r.until(50).say(func(w *wire.Report) { w.Live = []wire.LivePatch{{Bundle: "second", Enabled: true}} })
	r.expect(t, "needed 30-40 unrated live patch mistake", "patched 20-50 high CVE-2026-1001", "patched 10-50 unrated live patch first")
}

func TestTargetedKernelCVE(t *testing.T) {
	r := newRig()
	r.Inventory.Learn(cve.NewLookup(&cve.Data{Records: []cve.Record{{ID: "CVE-2026-1001", Vector: "CVSS:3.1/AV:N/AC:L/PR:N/UI:N/S:U/C:H/I:H/A:H", Spans: []cve.Span{cve.Span("5.0:6.1.199:" + strings.Repeat("a", 40))}}}}))
	r.until(10).usePolicy(&policy.Policy{Target: policy.Target{CVE: true, Name: "CVE-2026-1001"}})
	r.until(60).say(func(w *wire.Report) {
		w.Kernel = kernel.ID{Release: "6.1.0-56-amd64", Version: "#1 SMP Debian 6.1.200-1 (2026-11-30)", BuildID: "fedcba9876543210"}
	})
	r.expect(t, "patched 20-60 critical CVE-2026-1001")
}

// FuzzDecode requires that a checkpoint is either refused or usable.
func FuzzDecode(f *testing.F) {
	r := newRig().pending(update("curl", "high")).until(10).pending(update("vim", "low"))
	data, err := r.Snapshot().Encode()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(data)
	for _, damage := range [][2]string{{`"labels":1`, `"labels":9`}, {`"members":[`, `"members":[],"x":[`}, {`"batches":[[2`, `"batches":[[-2`}, {`"today":{`, `"x":{`}} {
		damaged := strings.Replace(string(data), damage[0], damage[1], 1)
		if _, err := Decode([]byte(damaged)); err == nil {
			f.Errorf("%s was accepted", damage[1])
		}
		f.Add([]byte(damaged))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if r, err := Decode(data); err == nil {
			r.Leave("h")
			r.Advance(start.Add(48 * time.Hour))
			_ = r.Snapshot().Each(0, Open, func(iv *Interval) { _ = iv.Severity.String() })
		}
	})
}

// A host chooses its facts and its list of updates, so neither may grow the history without bound.
func TestHostCannotInflateTheHistory(t *testing.T) {
	t.Run("ratings", func(t *testing.T) {
		r := newRig()
		for round := range 6 {
			u := update("curl", "")
			for _, severity := range []string{"critical", "high", "medium", "low"} {
				u.Advisories = append(u.Advisories, packages.Advisory{ID: fmt.Sprint(severity, round), Severity: severity})
			}
			r.until(10 * round).pending(u)
		}
		if n := len(r.member("h").batches); n != 5 {
			t.Errorf("5 fixes are in %d batches", n)
		}
	})
	t.Run("facts", func(t *testing.T) {
		r := newRig()
		for i := range 200 {
			r.say(func(w *wire.Report) { w.Facts.OS = fmt.Sprint("os-", i) })
		}
		if n := len(r.members); n > 10 {
			t.Errorf("one host is %d members", n)
		}
		if got := r.until(DaySeconds + 10).member("h").Profile.Labels()["host.os"]; got != "os-199" {
			t.Errorf("on the next day, the host has the OS %s", got)
		}
	})
	t.Run("kernels", func(t *testing.T) {
		r := newRig()
		r.report.Pending.Kernel = "6.1.0-56-amd64"
		for round := range 3 {
			updates := make([]packages.Update, maxCarried/2+1)
			for i := range updates {
				updates[i] = update(fmt.Sprintf("linux-%d-%d", round, i), "low")
			}
			r.pending(updates...)
		}
		if n := len(r.member("h").needs.Fixes()); n > maxCarried+2 {
			t.Errorf("the host needs %d fixes", n)
		}
	})
}

// BenchmarkSweep measures one second's work in the event loop at 100,000 hosts.
func BenchmarkSweep(b *testing.B) {
	r := newRig().pending(update("curl", "high"))
	for i := range 100_000 {
		r.report.Host = fleet.HostID(fmt.Sprintf("z%025d", i))
		r.Inventory.Enrol(r.report.Host, "", fleet.Labels{"name": fmt.Sprint(i), "host": string(r.report.Host), "zone": "a", "service": "web"}, fleet.ModeAct)
		r.Inventory.Given(r.report.Host, start, start.Add(1000*time.Hour))
		r.Inventory.Report(r.report, start)
		r.Host(r.Fleet, r.report.Host)
	}
	for b.Loop() {
		r.Now = r.Now.Add(time.Second)
		r.Sweep(r.Fleet)
	}
}

func TestBundleIsNotNeededForACVEThatTheKernelFixes(t *testing.T) {
	r := newRig()
	r.Inventory.Learn(cve.NewLookup(&cve.Data{Records: []cve.Record{{ID: "CVE-2026-1001", Spans: []cve.Span{"5.0:6.1.100:"}}, {ID: "CVE-2026-1002", Spans: []cve.Span{"5.0:6.1.199:"}, Exploited: "2026-01-01"}}}))
	r.Inventory.Bundle("both", bundle.Manifest{Name: "both", Kernel: oldKernel, CVEs: []string{"CVE-2026-1001", "CVE-2026-1002"}}, false)
	r.until(10).expect(t, "needed 10- critical CVE-2026-1002")
}

func TestMemberIsCopiedOncePerSnapshot(t *testing.T) {
	r := newRig()
	for range 2 {
		snap := r.Snapshot()
		before := snap.Members[0].Pending
		r.SetPending("h", before == 0)
		if got := snap.Members[0].Pending; got != before {
			t.Errorf("the snapshot changed from %d to %d", before, got)
		}
		if n := testing.AllocsPerRun(10, func() { r.SetPending("h", false); r.SetPending("h", true) }); n != 0 {
			t.Errorf("further changes take %v allocations", n)
		}
	}
}
