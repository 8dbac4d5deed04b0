package view

import (
	"fmt"
	"slices"
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/exposure"
)

func TestUnknownCVEsAreNeverCountedAsNone(t *testing.T) {
	listed := &exposure.Host{Listed: true, Count: 2}
	for want, c := range map[string]api.HostCVEs{
		"5":  HostCVEs(3, listed, api.ConditionInNeed),
		"2+": HostCVEs(-1, listed, api.ConditionInNeed),
		"3+": HostCVEs(1, listed, api.ConditionUnknown),
		"0+": HostCVEs(0, &exposure.Host{}, api.ConditionUpToDate),
		"-":  HostCVEs(-1, nil, api.ConditionUnknown),
	} {
		if got := CVECount(&c); got != want {
			t.Errorf("%+v: got %q, want %q", c, got, want)
		}
	}
}

func TestPackageCVEsCountEachHostOnce(t *testing.T) {
	fix := func(name, severity, id string, state exposure.State) exposure.Fix {
		return exposure.Fix{Package: name, Severity: severity, CVEs: []string{id}, State: state}
	}
	twice := &exposure.Host{Listed: true, Fixes: []exposure.Fix{fix("b", "low", "CVE-2099-1", exposure.RestartPending), fix("a", "low", "CVE-2099-1", exposure.UpdatePending)}}
	other := &exposure.Host{Fixes: []exposure.Fix{fix("b", "", "CVE-2099-1", exposure.RestartPending), fix("c", "high", "CVE-2099-2", exposure.NotOffered), fix("d", "", "CVE-2099-3", exposure.RebootPending)}}
	report := PackageCVEs([]ExposedHost{{Name: "h10", Host: twice}, {Name: "h2", Host: twice}, {Name: "h3", Host: other}, {Name: "new"}}, nil)
	var got []string
	for _, c := range report.CVEs {
		got = append(got, fmt.Sprintf("%s %s %s %v %s", c.CVE, c.Severity, c.Packages, c.Hosts, PackageCVEStates(c)))
	}
	want := []string{"CVE-2099-2 high [c] {1 [h3]} fix not offered", "CVE-2099-1 low [a b] {3 [h2 h3 h10]} update pending on 2, restart pending on 1", "CVE-2099-3 unrated [d] {1 [h3]} reboot pending"}
	if !slices.Equal(got, want) || !slices.Equal(report.Unknown.Names, []string{"h3", "new"}) {
		t.Errorf("got %q, with %v unknown\nwant %q", got, report.Unknown, want)
	}
}
