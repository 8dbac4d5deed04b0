package cve

import (
	"fmt"
	"testing"
)

// BenchmarkJudge is a fleet of 100,000 hosts with a thousand different lists of modules, and as many
// CVEs as a kernel has.
func BenchmarkJudge(b *testing.B) {
	d := sample()
	for i := range 10_000 {
		r := d.Records[[]int{0, 2, 3, 5, 5, 5, 5, 6, 7}[i%9]] // most are fixed
		r.ID = ID(fmt.Sprintf("CVE-2025-%05d", i+10_000))
		d.Records = append(d.Records, r)
	}
	d.Sort()
	var groups []Group
	for i := range 1000 {
		g := Group{Kernel: debian, Names: make([]string, 100), Host: Host{Modules: map[string]bool{"nic": i%2 == 0, fmt.Sprint(i): true}}}
		for j := range g.Names {
			g.Names[j] = fmt.Sprintf("host-%d-%d", i, j)
		}
		groups = append(groups, g)
	}
	for b.Loop() {
		d.Judge(groups)
	}
}
