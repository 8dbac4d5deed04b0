package catalog

import (
	"fmt"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/kernel"
)

// data has the CVEs from first to last, each titled with the day, and one kernel.
func data(day, first, last int, build string) *cve.Data {
	d := &cve.Data{Date: time.Date(2026, 12, day, 0, 0, 0, 0, time.UTC), Kernels: []*cve.Kernel{{ID: kernel.ID{BuildID: build}}}}
	for n := first; n <= last; n++ {
		d.Records = append(d.Records, cve.Record{ID: cve.ID(fmt.Sprint("CVE-2026-", n)), Title: fmt.Sprint(day)})
	}
	return d
}

func TestMergeCVEs(t *testing.T) {
	for name, c := range map[string]struct {
		incoming *cve.Data
		want     string // day, records, and the title of CVE-2026-1050
	}{
		"newer":             {data(6, 1000, 1109, "b"), "6 110 6"},
		"older":             {data(4, 1000, 1089, "b"), "5 100 5"},
		"one CVE rejected":  {data(6, 1001, 1099, "b"), "6 99 6"},
		"newer but a part":  {data(6, 1050, 1059, "b"), "6 100 6"},
		"older with others": {data(4, 2000, 2009, "b"), "5 110 5"},
	} {
		current := data(5, 1000, 1099, "a")
		current.Records[50].Exploited = "2026-12-01"
		got := mergeCVEs(current, c.incoming)
		r, _ := got.Find("CVE-2026-1050")
		if text := fmt.Sprint(got.Date.Day(), len(got.Records), " ", r.Title); text != c.want || r.Exploited == "" || got.KernelOf("a") == nil || got.KernelOf("b") == nil {
			t.Errorf("%s: got %s, want %s; exploited %q, %d kernels", name, text, c.want, r.Exploited, len(got.Kernels))
		}
		if len(current.Records) != 100 || len(current.Kernels) != 1 {
			t.Errorf("%s: the server's data changed", name)
		}
	}
}

func TestMergedKernelsAreBounded(t *testing.T) {
	d := data(1, 1000, 1000, "first")
	for i := range 2 * maxKernels {
		d = mergeCVEs(d, data(1, 1000, 1000, fmt.Sprint(i)))
	}
	if len(d.Kernels) != maxKernels || d.KernelOf(fmt.Sprint(2*maxKernels-1)) == nil {
		t.Errorf("%d kernels", len(d.Kernels))
	}
}
