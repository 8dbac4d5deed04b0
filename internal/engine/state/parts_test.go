package state

import (
	"testing"

	"github.com/afloat-project/afloat/internal/engine/policy"
)

func TestWhichTargetsShareAPart(t *testing.T) {
	module := func(name, from string) policy.Target {
		return policy.Target{Action: policy.Module, Name: name, From: from}
	}
	of := func(action policy.Action, name string) policy.Target {
		return policy.Target{Action: action, Name: name}
	}
	for _, c := range []struct {
		a, b policy.Target
		same bool
	}{
		{module("dm-acme-1", ""), module("dm-acme-2.1-3", ""), true},
		{module("dm_acme_v2", ""), module("dm_acme", ""), true},
		{module("dm-acme-1", ""), module("dm-acme-fixed", "dm-acme-1"), true},
		{module("dm-acme-2", "dm-acme-1"), module("dm-other-2", "dm-other-1"), false},
		{module("nls_iso8859_1", ""), module("nls_iso8859_2", ""), false},
		{module("8021q", ""), module("8139cp", ""), false},
		{of(policy.Live, "a"), of(policy.Live, "b"), true},
		{of(policy.Kernel, "6.1.70"), of(policy.Kernel, "installed"), true},
		{of(policy.Live, "a"), of(policy.Kernel, "6.1.70"), false},
		{of(policy.Live, "a"), of(policy.Packages, "all"), false},
		{of(policy.Packages, "all"), of(policy.Packages, "all"), false},
		{of(policy.Reboot, "always"), of(policy.Kernel, "6.1.70"), false},
	} {
		if a, b := PartOf(c.a), PartOf(c.b); a.Same(b) != c.same || b.Same(a) != c.same {
			t.Errorf("%s and %s: want the same part: %v", c.a, c.b, c.same)
		}
	}
}
