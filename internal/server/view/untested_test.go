package view

import (
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

func TestUntested(t *testing.T) {
	running, other := api.Kernel{Release: "6.1", BuildID: "aa"}, api.Kernel{Release: "6.1", BuildID: "bb"}
	hosts := []api.Host{
		{Labels: map[string]string{"env": "prod"}, Report: &api.Report{Kernel: running}},
		{Labels: map[string]string{"env": "test"}, Report: &api.Report{Kernel: other}},
		{Labels: map[string]string{"env": "prod"}},
	}
	for name, tc := range map[string]struct {
		target string
		change func(*api.Bundle)
		marked bool
	}{
		"no evidence":      {"live: fix", func(*api.Bundle) {}, true},
		"not run":          {"live: fix", func(b *api.Bundle) { b.Manifest.Evidence.BootTest = bundle.BootTestNotRun("--no-boot-test") }, true},
		"as released":      {"live: fix", func(b *api.Bundle) { b.Manifest.Evidence.BootTest = []string{"not run: cannot find lab-guest"} }, true},
		"passed":           {"live: fix", func(b *api.Bundle) { b.Manifest.Evidence.BootTest = []string{"6.1 in QEMU loaded the module"} }, false},
		"by its CVE":       {"cve: CVE-2026-0001", func(*api.Bundle) {}, true},
		"another target":   {"live: next", func(*api.Bundle) {}, false},
		"no selected host": {"live: fix", func(b *api.Bundle) { b.Manifest.Kernel = other }, false},
		"withdrawn":        {"live: fix", func(b *api.Bundle) { b.State = api.BundleWithdrawn }, false},
	} {
		t.Run(name, func(t *testing.T) {
			p, err := policy.Parse([]byte("name: p\nselect: env=prod\ntarget: {" + tc.target + "}\nwaves: [{name: all, size: 100%}]\n"))
			if err != nil {
				t.Fatal(err)
			}
			b := api.Bundle{State: api.BundlePresent, Manifest: api.Manifest{Name: "fix", CVEs: []string{"CVE-2026-0001"}, Kernel: running}}
			tc.change(&b)
			if got := Untested(p, hosts, []api.Bundle{b}); !UsesBundles(p) || (len(got) == 1) != tc.marked {
				t.Errorf("got %v, want marked: %v", got, tc.marked)
			}
		})
	}
}
