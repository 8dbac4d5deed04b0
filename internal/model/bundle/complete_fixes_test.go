package bundle

import (
	"strings"
	"testing"
)

func TestCompleteFixes(t *testing.T) {
	for name, want := range map[string]string{"CVE-2099-1.patch": "CVE-2099-2", "CVE-2099-1+CVE-2099-2.patch": "", "mine.patch": ""} {
		m := Manifest{CVEs: []string{"CVE-2099-1", "CVE-2099-2", "CVE-2099-3"}, Sources: []Source{{Name: name, Diff: "+int pull(int n)"}, {Name: "CVE-2099-2.patch"}}}
		if got := m.CompleteFixes(); got != nil {
			t.Errorf("%s without an old export: %v", name, got)
		}
		m.Evidence.Ledger = []Difference{OldExport{Owner: "vmlinux", Name: "pull"}.Difference()}
		if got := strings.Join(m.WithoutDetails().CompleteFixes(), " "); got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
}
