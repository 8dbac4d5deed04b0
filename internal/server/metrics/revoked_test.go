package metrics

import (
	"fmt"
	"testing"
)

// A machine that joins again often has another form of its name, or another's old address.
func TestRevokedHostHidesNoEnrolledHost(t *testing.T) {
	m := Meter{Resolver: &fakeDNS{records: map[string][]string{"web3": {"192.0.2.7"}, "192.0.2.9": {"old.example.org."}}}}
	m.SetFleet([]Host{
		{ID: "x1", Name: "web1", Revoked: true}, {ID: "a", Name: "web1.example.org"},
		{ID: "x2", Name: "web2.example.org", Revoked: true}, {ID: "b", Name: "web2"},
		{ID: "x3", Name: "db9", Instance: "192.0.2.7", Revoked: true}, {ID: "c", Name: "web3"},
		{ID: "x4", Name: "old", Instance: "192.0.2.8", Revoked: true},
	})
	for name, want := range map[string]string{
		"web1": "[a] []", "web2.example.org": "[b] []", "192.0.2.7": "[c] []",
		"old": "[] []", "old.example.org": "[] []", "192.0.2.8": "[] []", "192.0.2.9": "[] []", "other": "[] [other]",
	} {
		found, unmatched := m.matchAll(t.Context(), []string{name}, nil)
		if got := fmt.Sprint(found[name].hosts, unmatched); got != want {
			t.Errorf("%s: matched and unmatched are %s, want %s", name, got, want)
		}
	}
}
