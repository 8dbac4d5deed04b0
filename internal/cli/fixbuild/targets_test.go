package fixbuild

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/builder/build"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/kernel"
)

func debian(version string) kernel.ID {
	return kernel.ID{Release: version, BuildID: version, Version: "#1 SMP Debian " + version + "-1 (2026-05-08)"}
}

// patchOf returns a bundle of some day with one diff for each name.
func patchOf(day int, diffs ...string) *running {
	m := bundle.Manifest{Name: fmt.Sprint("day-", day), Created: time.Date(2026, 5, day, 0, 0, 0, 0, time.UTC)}
	for _, name := range diffs {
		m.Sources = append(m.Sources, bundle.Source{Name: name + ".patch", SHA256: fmt.Sprint(name, len(cve.Mentioned(name))*day)}) // a CVE's diff changes daily
		for _, id := range cve.Mentioned(name) {
			m.CVEs = append(m.CVEs, string(id))
		}
	}
	return &running{manifest: m}
}

func TestTargetsAreKernelsWhoseHostsLackTheFix(t *testing.T) {
	const early, late = "CVE-2026-1001", "CVE-2026-1002"
	d := &cve.Data{Records: []cve.Record{{ID: early, Spans: []cve.Span{"5.0:6.1.171:"}}, {ID: late, Spans: []cve.Span{"5.0:6.1.175:"}}}}
	bundles := map[bundle.Digest]*running{"half": patchOf(1, early), "whole": patchOf(2, early, late)}
	hosts := []host{
		{name: "a", kernel: debian("6.1.170")}, {name: "b", kernel: debian("6.1.170"), running: "half"}, {name: "c", kernel: debian("6.1.170"), running: "whole"},
		{name: "d", kernel: debian("6.1.174")}, {name: "e", kernel: debian("6.1.176")},
	}
	var got string
	for _, x := range targetsOf(d, []cve.ID{early, late}, hosts, bundles) {
		got += fmt.Sprintln(describe(x.hosts), x.open)
	}
	if want := "2 hosts (a, b) [" + early + " " + late + "]\n1 host (d) [" + late + "]\n"; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestNoHostLosesAFix(t *testing.T) {
	older := patchOf(1, "CVE-2026-1001", "own")
	for name, tc := range map[string]struct {
		newer *running
		ok    bool
	}{
		"all of it":        {patchOf(2, "CVE-2026-1001", "own", "CVE-2026-1002"), true},
		"suspected":        {&running{manifest: patchOf(2, "CVE-2026-1001", "own").manifest, suspect: true}, false},
		"without the CVE":  {patchOf(2, "own", "CVE-2026-1002"), false},
		"without the diff": {patchOf(2, "CVE-2026-1001"), false},
	} {
		x := target{hosts: []host{{running: "newer"}, {running: "older"}, {}}}
		got, err := x.newestRunning(map[bundle.Digest]*running{"older": older, "newer": tc.newer})
		if (err == nil) != tc.ok || tc.ok && got != tc.newer {
			t.Errorf("%s: got %v, %v", name, got, err)
		}
	}
}

// bareSite has no bundle.
type bareSite struct{ site }

func (bareSite) bundle(context.Context, bundle.Digest) ([]byte, error) { return nil, fs.ErrNotExist }

func TestUnknownRunningPatchCostsOnlyItsKernel(t *testing.T) {
	hosts := []host{{name: "a", kernel: debian("6.1.170"), running: "foreign"}, {name: "b", kernel: debian("6.1.174")}}
	bundles := loadRunning(t.Context(), bareSite{}, hosts)
	targets := targetsOf(&cve.Data{}, []cve.ID{"CVE-2026-1001"}, hosts, bundles)
	_, first := targets[0].newestRunning(bundles)
	_, second := targets[1].newestRunning(bundles)
	if !errors.Is(first, fs.ErrNotExist) || second != nil {
		t.Errorf("got %v and %v", first, second)
	}
}

func TestOnlyTheOrderedDraftIsSigned(t *testing.T) {
	x := target{kernel: debian("6.1.170"), base: &build.Predecessor{Digest: "base"}}
	for i, m := range []bundle.Manifest{
		{Name: "fix", Kernel: x.kernel, On: "base"},
		{Name: "other", Kernel: x.kernel, On: "base"},
		{Name: "fix", Kernel: debian("6.1.174"), On: "base"},
		{Name: "fix", Kernel: x.kernel},
	} {
		if err := x.checkDraft(m, "fix"); (err == nil) != (i == 0) {
			t.Errorf("%+v: %v", m, err)
		}
	}
}

func TestSecureBoot(t *testing.T) {
	signer := &bundle.ModuleSigner{KeyID: "ab"}
	for name, tc := range map[string]struct {
		trust                          *api.ModuleTrust
		rejectsUnsigned, rejectsSigned bool
	}{
		"unknown":         {nil, false, false},
		"off":             {&api.ModuleTrust{Lockdown: "none"}, false, false},
		"another key":     {&api.ModuleTrust{Lockdown: "integrity", Keys: []api.ModuleKey{{ID: "cd"}}}, true, true},
		"enrolled":        {&api.ModuleTrust{SigEnforce: true, Keys: []api.ModuleKey{{ID: "00ab"}}}, true, false},
		"unreadable keys": {&api.ModuleTrust{SigEnforce: true, KeysError: "denied"}, true, false},
	} {
		if h := (host{trust: tc.trust}); h.rejects(nil) != tc.rejectsUnsigned || h.rejects(signer) != tc.rejectsSigned {
			t.Errorf("%s: rejects unsigned: %t, signed: %t", name, h.rejects(nil), h.rejects(signer))
		}
	}
}
