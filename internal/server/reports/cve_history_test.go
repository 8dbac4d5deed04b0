package reports

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/exposure"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/scope"
)

func (w *world) records(since, until time.Time) (all []api.CVERecord) {
	w.t.Helper()
	for id := range w.v.ByID {
		w.v.Heard(id, w.now)
	}
	records, err := w.journal.History(w.t.Context(), fleet.Selector{}, since, until)
	if err != nil {
		w.t.Fatal(err)
	}
	for r, err := range records {
		if err != nil {
			w.t.Fatal(err)
		}
		all = append(all, r)
	}
	return all
}

// wantRecords compares records, whose times are written as hours.
func (w *world) wantRecords(since, until time.Time, want ...string) {
	w.t.Helper()
	var got []string
	for _, r := range w.records(since, until) {
		line := fmt.Sprintf("%s %s %s/%s %g", r.Host, r.State, r.Kind, r.Package, r.FirstSeen.Sub(exposureStart).Hours())
		switch r.State {
		case api.CVEUnknown:
			line = r.Host + " unknown " + r.Code
		case api.CVEFixed:
			line += fmt.Sprintf("-%g by %s", r.Fixed.Sub(exposureStart).Hours(), r.FixedBy)
		}
		got = append(got, line)
	}
	if !slices.Equal(got, want) {
		w.t.Errorf("got  %q\nwant %q", got, want)
	}
}

func (w *world) present() map[fleet.HostID]*exposure.Host {
	s := w.journal.Survey(0)
	for _, h := range w.v.ByID {
		s.Add(w.v, h)
	}
	return s.Hosts()
}

func TestHistoryOfPackages(t *testing.T) {
	w, none := newWorld(t), time.Time{}
	clean, lib := withServices(pending(oldKernel)), withServices(pending(oldKernel, "curl"))
	w.play(
		hostReports{"clean": clean, "kernel": pending(oldKernel, "kernel-core"), "lib": clean, "silent": {}},
		hostReports{"kernel": clean, "lib": lib},
		hostReports{"lib": withServices(pending(oldKernel), "nginx")},
		hostReports{"kernel": pending(newKernel), "lib": clean},
		hostReports{"lib": lib},
	)
	const booted, unknown = "kernel fixed kernel/kernel-core 0-3 by package", "silent unknown no-update-list"
	w.wantRecords(none, none, booted, "lib fixed package/curl 1-3 by package", "lib exposed package/curl 4", unknown)
	w.wantRecords(atHour(4), none, "lib exposed package/curl 4", unknown)
	w.wantRecords(none, atHour(3), "kernel exposed kernel/kernel-core 0", "lib exposed package/curl 1", unknown)
	w.wantRecords(none, atHour(0))
}

func TestHistoryOfKernels(t *testing.T) {
	w := newWorld(t)
	on := func(r wire.Report) wire.Report {
		r.Updates = pending(oldKernel).Updates
		return r
	}
	shielded := on(wire.Report{Shield: &wire.Shield{Blocked: []string{"rds"}}})
	w.play(
		hostReports{"booted": pending(oldKernel), "live": pending(oldKernel), "new": pending(newKernel), "shield": pending(oldKernel)},
		hostReports{"booted": shielded, "live": on(w.patched(flaw)), "shield": shielded},
		hostReports{"booted": pending(newKernel)},
	)
	w.learnFlaw()
	w.wantRecords(time.Time{}, time.Time{}, "booted fixed kernel/ 0-2 by kernel", "live fixed kernel/ 0-1 by live patch", "shield shielded kernel/ 0")
}

func TestHistoryHasOnlyTheCallersHosts(t *testing.T) {
	w := newWorld(t)
	for _, team := range []string{"ours", "theirs"} {
		w.v.Enrol(fleet.HostID(team), team, fleet.Labels{"team": team}, fleet.ModeAct)
		w.report(fleet.HostID(team), pending(oldKernel, "curl"))
	}
	ours, _ := fleet.ParseSelector("team=ours")
	records, err := w.journal.History(scope.With(t.Context(), ours), fleet.Selector{}, time.Time{}, time.Time{})
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for r, err := range records {
		if err != nil {
			t.Fatal(err)
		}
		names = append(names, r.Host)
	}
	if !slices.Equal(names, []string{"ours"}) {
		t.Errorf("the records are of %q", names)
	}
}

// The export, "cve exposure" and the counts of hosts take different ways to their answers.
func TestSurfacesAgree(t *testing.T) {
	for seed := range uint64(100) {
		w, random := newWorld(t), rand.New(rand.NewPCG(seed, 0))
		if seed%2 == 0 {
			w.learnFlaw()
		}
		names := [][]string{nil, nil, {"curl"}, {"kernel-core"}}
		w.report("a", pending(oldKernel, "curl"))
		for range 20 {
			w.hour()
			r := pending([]kernel.ID{oldKernel, oldKernel, newKernel}[random.IntN(3)], names[random.IntN(len(names))]...)
			if r = withServices(r, []string{"", "dbus", "nginx"}[random.IntN(3)]); random.IntN(6) == 0 {
				r.Updates = wire.Updates{}
			}
			w.report("a", r)
			h := w.present()["a"] // before the journal has recorded the report
			counted := h.Count + max(0, w.journal.KernelCVEs(h))
			e, err := w.journal.Of(t.Context(), flaw, fleet.Selector{})
			if err != nil {
				t.Fatal(err)
			}
			exposed := e.Hosts[0].Cover == api.CoverNone
			exported := slices.ContainsFunc(w.records(time.Time{}, time.Time{}), func(r api.CVERecord) bool { return r.State == api.CVEExposed })
			if exported != exposed || (counted == 1) != exposed {
				t.Fatalf("seed %d at %s: exposed %v, exported %v, counted %d in %+v", seed, w.now, exposed, exported, counted, h)
			}
		}
	}
}

func TestHostsWithDifferentServicesShareOneProfile(t *testing.T) {
	w := newWorld(t)
	for i := range 50 {
		r := pending(oldKernel, "curl")
		r.Services = &wire.Services{Units: []restart.Service{{Unit: fmt.Sprint("app", i, ".service"), Uses: []string{"curl"}}}}
		w.report(fleet.HostID(fmt.Sprint("h", i)), r)
	}
	if w.hour(); len(w.journal.open) != 1 {
		t.Errorf("%d profiles were stored", len(w.journal.open))
	}
}
