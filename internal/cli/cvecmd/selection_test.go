package cvecmd

import (
	"io"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/builder/kit"
	"github.com/afloat-project/afloat/internal/builder/mend"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/kernel"
)

// A failing "cve list --gate high" must be one that "cve fix" answers.
func TestGateAndFixSelectTheSameCVEs(t *testing.T) {
	const medium, high = "CVSS:3.1/AV:L/AC:L/PR:L/UI:N/S:U/C:N/I:N/A:H", "CVSS:3.1/AV:L/AC:L/PR:L/UI:N/S:U/C:H/I:H/A:H"
	id := kernel.ID{Release: "6.1.0-47-amd64", Version: "#1 SMP Debian 6.1.170-3", BuildID: "47"}
	described := &cve.Kernel{ID: id, Ways: map[string]cve.Way{"driver": cve.ByRoot},
		Files: map[string][]string{"core.c": {cve.Vmlinux}, "driver.c": {"driver"}, "absent.c": {}}}
	for _, c := range []struct {
		name, file, vector, exploited string
		shielded                      []string
		fails, fixes                  bool
	}{
		{name: "high", file: "core.c", vector: high, fails: true, fixes: true},
		{name: "medium", file: "core.c", vector: medium},
		{name: "unscored", file: "core.c", fails: true, fixes: true},
		{name: "high, only root can load it", file: "driver.c", vector: high},
		{name: "exploited, only root can load it", file: "driver.c", vector: medium, exploited: "2026-01-01", fails: true, fixes: true},
		{name: "exploited, shielded", file: "driver.c", exploited: "2026-01-01", shielded: []string{"driver"}, fixes: true},
		{name: "exploited, not compiled", file: "absent.c", exploited: "2026-01-01"},
	} {
		d := &cve.Data{Date: time.Now(), Exploits: time.Now(), Kernels: []*cve.Kernel{described},
			Records: []cve.Record{{ID: "CVE-2026-1000", Files: []string{c.file}, Spans: []cve.Span{"5.0:6.1.171:0123456789ab"}, Vector: c.vector, Exploited: c.exploited}}}
		hosts := []cve.Group{{Kernel: id, Names: []string{"web-1"}, Host: cve.Host{Modules: map[string]bool{}, Blocked: c.shielded, Shielded: c.shielded}}}
		f := cvesFlags{gate: "high"}
		if err := f.judge(io.Discard, d, d.Judge(hosts)); (err != nil) != c.fails {
			t.Errorf("%s: the gate returned %v", c.name, err)
		}
		k := &kit.Kit{}
		k.ID = id
		if _, wanted, err := f.choose(t.Context(), d, k, hosts, mend.Options{}); err != nil || (len(wanted) == 1) != c.fixes {
			t.Errorf("%s: selected %d fixes, %v", c.name, len(wanted), err)
		}
		for named, want := range map[cve.ID]bool{"CVE-2026-1000": c.file != "absent.c", "CVE-2026-2000": false} {
			f.fix.only = []cve.ID{named}
			if _, wanted, err := f.choose(t.Context(), d, k, hosts, mend.Options{}); err != nil || (len(wanted) == 1) != want {
				t.Errorf("%s: selected %d fixes for %s, %v", c.name, len(wanted), named, err)
			}
		}
	}
}
