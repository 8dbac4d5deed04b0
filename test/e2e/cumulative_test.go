package e2e

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/builder/advisory"
	"github.com/afloat-project/afloat/internal/builder/kit/kittest"
	"github.com/afloat-project/afloat/internal/builder/publish"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/test/stabletest"
)

// pointRelease is the source that the fixes come from. Debian keeps it longer than a security upload.
const pointRelease = "6.1.176-1"

// fileFix is the change of one file up to pointRelease, and the CVEs whose fix changes only that file.
type fileFix struct {
	path string
	cves []string
	diff []byte
}

func (f fileFix) name() string { return strings.ReplaceAll(f.path, "/", "_") + ".patch" }

// TestCumulative shows that a patch of the publisher's largest size builds, loads and reverts.
// The boot test does the last two, with all the patched modules that the guest can load.
func TestCumulative(t *testing.T) {
	if os.Getenv("AFLOAT_CVES") == "" {
		t.Skip("make cves runs it")
	}
	w := newWorldOf(t, before)
	args := []string{"bundle", "build", "--kernel", before, "--key", w.file("publisher"), "--name", "cumulative", "--boot-test", "--keep-going", "--leave-out-stuck", "-o", w.file("all.afloat")}
	offered, fixes := 0, w.fileFixes()
	for _, f := range fixes {
		if offered >= publish.MaxFixes*9/8 { // some need another file, or cannot be live patched
			break
		}
		file := w.file(f.name())
		w.succeeds(os.WriteFile(file, fmt.Appendf(nil, "%s\n\n%s", strings.Join(f.cves, " "), f.diff), 0o600))
		args, offered = append(args, file), offered+len(f.cves)
		for _, id := range f.cves {
			args = append(args, "--cve", id)
		}
	}
	start := time.Now()
	out := w.afloat(args...)
	t.Log(out)
	file, err := os.ReadFile(w.file("all.afloat"))
	w.succeeds(err)
	b, err := bundle.Decode(file)
	w.succeeds(err)
	m, fixed := b.Manifest, 0
	for _, f := range fixes {
		if slices.Contains(m.CVEs, f.cves[0]) && !strings.Contains(out, f.name()+" changes nothing") {
			fixed += len(f.cves)
		}
	}
	fmt.Printf("cves_cumulative_offered %d\ncves_cumulative_fixed %d\ncves_cumulative_files %d\ncves_cumulative_functions %d\ncves_cumulative_modules %d\n",
		offered, fixed, len(m.Sources), len(m.Functions), len(m.Modules))
	fmt.Printf("cves_cumulative_module_bytes %d\ncves_cumulative_manifest_bytes %d\ncves_cumulative_load_ms %d\ncves_cumulative_build_s %.0f\n",
		len(b.Payload), len(file)-len(b.Payload), m.Evidence.LoadMS, time.Since(start).Seconds())
	t.Log(strings.Join(m.Evidence.BootTest, "\n"))
	if fixed < publish.MaxFixes || m.Evidence.LoadMS == 0 {
		t.Errorf("the patch has %d fixes and loaded in %d ms; want at least %d fixes, and a load", fixed, m.Evidence.LoadMS, publish.MaxFixes)
	}
}

// fileFixes returns the fixes of compiled files. Those with the smallest diff for each CVE come first, because they hold the least else.
func (w *world) fileFixes() (all []fileFix) {
	w.afloat("cve", "update", "--from", "testdata/kernel.afloat-cve", "--kernel", before, "-o", w.file("data"))
	d, err := advisory.ReadFile(w.file("data"))
	w.succeeds(err)
	last, err := cve.ParseVersion(strings.TrimSuffix(pointRelease, "-1"))
	w.succeeds(err)
	k := kittest.Open(w.T, before)
	byFile := map[string][]string{}
	var paths []string
	for _, c := range d.Cases(k.ID) {
		files := c.Record.Files
		if !c.Standing.Open || c.Record.In(last).Open || len(files) != 1 || !strings.HasSuffix(files[0], ".c") || len(d.KernelOf(k.ID.BuildID).Files[files[0]]) == 0 {
			continue
		}
		if byFile[files[0]] == nil {
			paths = append(paths, files[0])
		}
		byFile[files[0]] = append(byFile[files[0]], string(c.Record.ID))
	}
	fixed := kittest.SourceFiles(w.T, "linux-source-6.1", pointRelease, paths)
	for _, path := range paths {
		if diff, err := stabletest.FileDiff(k.Source(), fixed, path); err == nil { // else Debian had backported it
			all = append(all, fileFix{path, byFile[path], diff})
		}
	}
	slices.SortStableFunc(all, func(a, b fileFix) int { return cmp.Compare(len(a.diff)/len(a.cves), len(b.diff)/len(b.cves)) })
	return all
}
