package gate

import (
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/engine/policy"
)

func TestCareForOneHostSpeaksOfNoSecond(t *testing.T) {
	p := &policy.Policy{Gate: usual(), Target: policy.Target{Action: policy.Live, Name: "fix"}, Waves: make([]policy.Wave, 1)}
	for n, want := range map[int]string{
		0: "",
		1: "1 host is too few for statistics: a crash stops it at once, and takes it off again unless other hosts have proven the patch",
		3: "3 hosts are too few for statistics, so each counts: it goes out in 1 wave, one host that crashes stops it at once, and a second one takes it off everywhere, as does the first host while no other has it",
	} {
		if got := Care(p, n); got != want {
			t.Errorf("for %d hosts: %q, want %q", n, got, want)
		}
	}
	p.Gate.OnRevert = policy.RevertPause
	if got := Care(p, 1); !strings.Contains(got, "and pauses it unless") {
		t.Errorf("where it pauses: %q", got)
	}
	p.Target = policy.Target{Action: policy.Kernel, Name: "6.1.0-56"}
	if got := Care(p, 1); !strings.HasSuffix(got, "and pauses it") {
		t.Errorf("of a kernel: %q", got)
	}
}
