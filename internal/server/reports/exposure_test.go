package reports

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/advisory"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/vendors"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/store"
)

const flaw = "CVE-2026-1000"

var (
	exposureStart = time.Date(2026, 11, 21, 0, 0, 0, 0, time.UTC)
	oldKernel     = kernel.ID{Release: "6.1.0-55-amd64", Version: "#1 Debian 6.1.192-1", BuildID: "aa"}
	newKernel     = kernel.ID{Release: "6.1.0-57-amd64", Version: "#1 Debian 6.1.193-1", BuildID: "bb"}
)

// world is a fleet, a store and a journal.
type world struct {
	t       testing.TB
	v       *inventory.Inventory
	now     time.Time
	files   map[store.UpdateFile][]byte
	failure error
	// deletions counts down to the one that fails.
	deletions int
	journal   *Journal
	// target is the rollouts' record of flaw, or nil.
	target *state.Tracked
}

func newWorld(t testing.TB) *world {
	w := &world{t: t, v: inventory.NewInventory(), now: exposureStart, files: map[store.UpdateFile][]byte{}}
	w.restart()
	return w
}

func (w *world) restart() {
	w.journal = &Journal{Files: w, Now: func() time.Time { return w.now },
		InLoop: func(_ context.Context, do func(*inventory.Inventory)) error { do(w.v); return nil }}
	w.journal.Tracking = func(id cve.ID) *state.Tracked {
		if id != flaw {
			return nil
		}
		return w.target
	}
}

func (w *world) SaveUpdateFile(_ context.Context, name store.UpdateFile, data []byte) error {
	if w.failure == nil {
		w.files[name] = data
	}
	return w.failure
}

func (w *world) LoadUpdateFile(_ context.Context, name store.UpdateFile) ([]byte, error) {
	return w.files[name], nil
}

func (w *world) ListUpdateFiles(context.Context, string) ([]store.UpdateFile, error) {
	return slices.Sorted(maps.Keys(w.files)), nil
}

func (w *world) report(id fleet.HostID, r wire.Report) {
	if w.v.Host(id) == nil {
		w.v.Enrol(id, string(id), nil, fleet.ModeAct)
	}
	if r.Host, r.Boot = id, "boot"; r.Kernel == (kernel.ID{}) {
		r.Kernel = oldKernel
	}
	w.v.Report(r, w.now)
}

// hour records the reports, and lets an hour pass.
func (w *world) hour() {
	w.t.Helper()
	if _, err := w.journal.Record(w.t.Context()); !errors.Is(err, w.failure) {
		w.t.Fatal(err)
	}
	w.now = w.now.Add(time.Hour)
}

// patched adds a bundle, and returns the report of a host that runs it.
func (w *world) patched(cves ...string) wire.Report {
	digest := bundle.Digest(fmt.Sprint("sha256:", len(w.v.Catalog)))
	w.v.Bundle(digest, bundle.Manifest{Kernel: oldKernel, CVEs: cves}, false)
	return wire.Report{Live: []wire.LivePatch{{Bundle: digest, Enabled: true}}}
}

// pending returns the report of a host on which updates for flaw are pending.
func pending(running kernel.ID, names ...string) wire.Report {
	l := &packages.List{Format: packages.RPM}
	for _, name := range names {
		l.Updates = append(l.Updates, packages.Update{Package: packages.Package{Name: name, Version: "2"}, Installed: "1",
			Advisories: []packages.Advisory{{ID: "RLSA-1", CVEs: []string{flaw}}}})
	}
	return wire.Report{Kernel: running, Updates: wire.Updates{Digest: l.Digest(), List: l}}
}

// want compares the periods of each host, written as cover@hour.
func (w *world) want(id cve.ID, want ...string) {
	w.t.Helper()
	for id := range w.v.ByID {
		w.v.Heard(id, w.now)
	}
	e, err := w.journal.Of(w.t.Context(), id, fleet.Selector{})
	var got []string
	for _, h := range e.Hosts {
		line := h.Name + ":"
		for _, p := range h.Periods {
			line += fmt.Sprintf(" %s@%g", p.Cover, p.Since.Sub(exposureStart).Hours())
		}
		got = append(got, line)
	}
	if !slices.Equal(got, want) || (err != nil) != (want == nil) {
		w.t.Errorf("%s: got %q, %v; want %q", id, got, err, want)
	}
}

func TestEveryCVEOfCumulativeBundles(t *testing.T) {
	w := newWorld(t)
	w.report("a", wire.Report{})
	w.report("b", wire.Report{})
	var cves []string
	for i := 1; i <= 250; i++ {
		w.hour()
		if i == 100 {
			w.restart()
		}
		cves = append(slices.Clip(cves), fmt.Sprint("CVE-2026-", 1000+i))
		w.report("a", w.patched(cves...))
	}
	w.hour()
	w.report("a", wire.Report{})
	for _, i := range []int{1, 99, 100, 250} {
		w.want(cve.ID(cves[i-1]), fmt.Sprintf("a: exposed@0 live patch@%d exposed@251", i), "b: exposed@0")
	}
	w.want("CVE-2026-9999")
	if len(w.files) != 3 {
		t.Errorf("%d segments, want one from before the restart, a full one and an open one", len(w.files))
	}
}

func TestVendorShieldAndKernel(t *testing.T) {
	w := newWorld(t)
	for i, r := range []wire.Report{
		{Shield: &wire.Shield{Blocked: []string{"rds"}, Used: map[string]int{"rds": -1}}}, // still loaded
		{Shield: &wire.Shield{Blocked: []string{"rds"}}},
		{Vendor: &wire.Vendor{CVEs: vendors.FindCVEs(flaw)}},
		{Kernel: newKernel},
	} {
		w.report("a", r)
		if w.hour(); i == 2 {
			w.want(flaw, "a: exposed@0 live patch@2")
		}
	}
	w.learnFlaw()
	w.want(flaw, "a: exposed@0 shield@1 live patch@2 kernel@3")
}

// learnFlaw loads CVE data in which oldKernel has flaw in the module rds.
func (w *world) learnFlaw() {
	data := &cve.Data{Records: []cve.Record{{ID: flaw, Files: []string{"net/rds/a.c"}, Spans: []cve.Span{"4.1:6.1.193:"}}}}
	data.AddKernel(&cve.Kernel{ID: oldKernel, Files: map[string][]string{"net/rds/a.c": {"rds"}}, Blockable: map[string][]string{"rds": nil}})
	w.v.Learn(cve.NewLookup(data))
}

func TestPackageUpdates(t *testing.T) {
	w := newWorld(t)
	for _, hour := range []map[fleet.HostID]wire.Report{
		{"lib": pending(oldKernel, "curl"), "kernel": pending(oldKernel, "kernel-core"), "none": pending(oldKernel)},
		{"lib": {}, "kernel": pending(oldKernel)}, // no list, and not rebooted
		{"lib": pending(oldKernel), "kernel": pending(newKernel)},
		{"lib": {}},
		{"lib": pending(oldKernel, "curl")}, // reverted
	} {
		for id, r := range hour {
			w.report(id, r)
		}
		w.hour()
	}
	w.want(flaw, "kernel: exposed@0 package@2", "lib: exposed@0 package@2 exposed@4")
}

func TestAdvisoryThatDisappearsIsNoFix(t *testing.T) {
	w := newWorld(t)
	imports := func(id string) {
		var b advisory.Builder
		tracker := `{"curl": {"` + id + `": {"releases": {"bookworm": {"status": "resolved", "fixed_version": "2"}}}}}`
		err := b.AddJSON(strings.NewReader(tracker), w.now)
		if err == nil {
			w.v.Updates.Advisories, err = b.Data(w.now)
		}
		if err != nil {
			t.Fatal(err)
		}
		w.hour()
	}
	l := &packages.List{Format: packages.Deb, Platform: packages.Platform{OS: "debian", Release: "12"},
		Updates: []packages.Update{{Package: packages.Package{Name: "curl", Version: "2"}, Installed: "1"}}}
	w.report("a", wire.Report{Updates: wire.Updates{Digest: l.Digest(), List: l}})
	imports(flaw)
	w.want(flaw, "a: exposed@0")
	imports("CVE-2026-2000")
	w.want(flaw)
}

func TestSizeDoesNotGrowWithHostsTimesCVEs(t *testing.T) {
	size := func(n int) (names int) {
		w, cves := newWorld(t), make([]string, n)
		for i := range cves {
			cves[i] = fmt.Sprint("CVE-2026-", 1000+i)
		}
		r := w.patched(cves...)
		for i := range scanHosts + 1 {
			w.report(fleet.HostID(fmt.Sprint("h", i)), r)
		}
		w.hour()
		w.hour()
		if err := w.journal.replay(t.Context(), flaw, func(c change) { names += c.weight() }); err != nil {
			t.Fatal(err)
		}
		return names
	}
	if one, many := size(1), size(501); one <= scanHosts+1+10 || many-one != 500 {
		t.Errorf("%d names are stored with 1 CVE, and %d with 501; want every host, and 500 more", one, many)
	}
}

func TestFlappingHostIsLimitedButCurrent(t *testing.T) {
	w := newWorld(t)
	states := []wire.Report{{}, w.patched(flaw)}
	for i := range 100 {
		w.report("a", states[i%2])
		if e, err := w.journal.Of(t.Context(), flaw, fleet.Selector{}); err != nil || e.Hosts[0].Until.IsZero() != (i%2 == 0) {
			t.Fatalf("after change %d: %+v, %v", i, e, err)
		}
	}
	if n := len(w.journal.open); n != changeBurst {
		t.Errorf("%d changes were stored, want %d", n, changeBurst)
	}
}

func TestStoreFailures(t *testing.T) {
	w := newWorld(t)
	w.report("a", wire.Report{})
	w.hour()
	w.report("a", w.patched(flaw))
	w.failure = errors.New("disk full")
	w.hour()
	w.failure = nil
	w.hour()
	w.restart()
	w.want(flaw, "a: exposed@0 live patch@2")
	for _, file := range w.files {
		file[len(file)/2] ^= 1
	}
	if _, err := w.journal.Of(t.Context(), flaw, fleet.Selector{}); err == nil || !strings.Contains(err.Error(), "read exposure-") {
		t.Errorf("a damaged segment: %v", err)
	}
}

func TestSegmentVersion1OfLastRelease(t *testing.T) {
	file, err := os.ReadFile("../../../test/compat/testdata/exposure-1/segment")
	if err != nil {
		t.Fatal(err)
	}
	w := newWorld(t)
	w.files[prefix+"0"] = file
	w.v.Enrol("a", "a", nil, fleet.ModeAct)
	w.v.Enrol("b", "b", nil, fleet.ModeAct)
	w.want(flaw, "a: exposed@0 package@1", "b: exposed@0 live patch@2")
}

func TestSegmentVersion2OfLastRelease(t *testing.T) {
	const name = "exposure-0001795226400000000_CVE-2026-1000_000000"
	file, err := os.ReadFile("../../../test/compat/testdata/exposure-2/" + name)
	if err != nil {
		t.Fatal(err)
	}
	w := newWorld(t)
	w.files[name] = file
	w.v.Enrol("a", "a", nil, fleet.ModeAct)
	w.v.Enrol("b", "b", nil, fleet.ModeAct)
	w.want(flaw, "a: exposed@0 shield@1 live patch@2", "b: kernel@0")
}

// BenchmarkLargeFleetExposure measures a poll that finds nothing, and a query after 20 patches of every host.
func BenchmarkLargeFleetExposure(b *testing.B) {
	w := newWorld(b)
	for range 20 {
		r := w.patched(flaw, fmt.Sprint("CVE-2026-", 2000+len(w.v.Catalog)))
		for i := range 100_000 {
			w.report(fleet.HostID(fmt.Sprintf("%026d", i)), r)
		}
		w.hour()
	}
	b.Run("poll", func(b *testing.B) {
		for b.Loop() {
			w.hour()
		}
	})
	b.Run("query", func(b *testing.B) {
		for b.Loop() {
			if e, err := w.journal.Of(b.Context(), flaw, fleet.Selector{}); err != nil || len(e.Hosts) != 100_000 {
				b.Fatal(len(e.Hosts), err)
			}
		}
	})
}
