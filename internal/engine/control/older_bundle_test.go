package control

import (
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

func TestOlderBundleForTheSameCVEIsNotTheTarget(t *testing.T) {
	cves := []string{"CVE-2099-0001"}
	for name, skip := range map[string]func(*lab){
		"observe mode": func(l *lab) {
			l.v.Bundle(digest('f'), bundle.Manifest{Name: "two", Kernel: kernelB, CVEs: cves, Created: l.now}, false)
			l.hosts["h2"].report.Mode = fleet.ModeObserve
		},
		"no bundle for its kernel": func(*lab) {},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t, 2)
			l.hosts["h2"].report.Kernel = kernelB
			l.v.Bundle(digest('c'), bundle.Manifest{Name: "one", Kernel: kernelA, CVEs: cves, Created: l.now}, false)
			l.v.Bundle(digest('d'), bundle.Manifest{Name: "one", Kernel: kernelB, CVEs: cves, Created: l.now}, false)
			l.tick(time.Minute)
			first := l.finish(policyFor("one", oneWave))
			l.v.Bundle(digest('e'), bundle.Manifest{Name: "two", Kernel: kernelA, CVEs: cves, Created: l.now}, false)
			skip(l)
			l.tick(time.Minute)
			st := l.status(l.finish(policyFor("two", oneWave)))
			if st.Result.Have != 1 || st.Coverage.Have != 1 || st.Coverage.Of != 2 {
				t.Errorf("the result is %q, and the coverage %q; want 1 of 2", st.Result.Text, st.Coverage.Text)
			}
			if c := l.status(first).Coverage; c.Have != 2 || c.Newer != 1 {
				t.Errorf("the newer bundle does not count for the older one: %+v", c)
			}
		})
	}
}

func TestSkippedHostNamesTheOlderFallbackKernel(t *testing.T) {
	l := newLab(t, 2)
	l.hosts["h2"].report.Kernel = kernelB
	l.hosts["h2"].report.Kernel.Release = "6.1.0-57-amd64"
	l.v.Bundle(digest('c'), bundle.Manifest{Name: "one", Kernel: kernelA}, false)
	l.tick(time.Minute)
	id := l.begin(policyFor("one", oneWave) + "\nunavailable: 1\nfallback: reboot\nfallbackKernel: 6.1.0-56-amd64\n")
	const want = "h2: no bundle for 6.1.0-57-amd64, and fallbackKernel 6.1.0-56-amd64 would be a downgrade"
	if got := l.status(id).Tally.Text; !strings.Contains(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
