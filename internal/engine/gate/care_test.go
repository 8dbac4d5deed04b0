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
		1: "Reverts if the host crashes. Only holds if the patch has already passed a wave on other hosts.",
		3: "Holds on the first crash. Reverts on the second, or if the first host crashes before another is changed.",
	} {
		if got := Care(p, n); got != want {
			t.Errorf("for %d hosts: %q, want %q", n, got, want)
		}
	}
	p.Waves = []policy.Wave{{Size: policy.Amount{N: 1}}, {}}
	if got := Care(p, 3); got != "Holds on the first crash. Reverts on the second, or if the canary crashes." {
		t.Errorf("with a canary: %q", got)
	}
	p.Gate.OnRevert = policy.RevertPause
	if got := Care(p, 1); !strings.Contains(got, "Pauses if the host crashes. Only holds if") {
		t.Errorf("where it pauses: %q", got)
	}
	p.Target = policy.Target{Action: policy.Kernel, Name: "6.1.0-56"}
	if got := Care(p, 1); got != "Pauses if the host crashes." {
		t.Errorf("of a kernel: %q", got)
	}
	p.Target = policy.Target{Action: policy.Packages}
	if got := Care(p, 1); got != "" {
		t.Errorf("of a package update: %q", got)
	}
}
