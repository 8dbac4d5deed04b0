package metrics

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
)

// fakeDNS has reverse records by IP address and forward records by name.
type fakeDNS struct {
	records map[string][]string
	lookups atomic.Int64
}

func (d *fakeDNS) LookupHost(_ context.Context, key string) ([]string, error) {
	d.lookups.Add(1)
	if d.records[key] == nil {
		return nil, &net.DNSError{IsNotFound: true}
	}
	return d.records[key], nil
}

func (d *fakeDNS) LookupAddr(ctx context.Context, ip string) ([]string, error) {
	return d.LookupHost(ctx, ip)
}

func TestMatchAddressesToHosts(t *testing.T) {
	dns := &fakeDNS{records: map[string][]string{
		"192.0.2.1": {"web1.example.org."}, "db1.oslo.example.org": {"192.0.2.2", "198.51.100.2"}, "192.0.2.9": {"switch-9.example.org."},
	}}
	unmanaged, err := ParseUnmanaged([]string{"Switch-*", "198.51.100.0/24", "2001:DB8::9", "web1.staging.example.org", "*.example.org"})
	if err != nil {
		t.Fatal(err)
	}
	m := Meter{Resolver: dns, Unmanaged: unmanaged}
	m.SetFleet([]Host{{ID: "a", Name: "Web1"}, {ID: "b", Name: "db1.oslo.example.org"}, {ID: "c", Name: "db1.rome.example.org"},
		{ID: "d", Name: "cache", Instance: "[2001:db8::7]:9100"}, {ID: "e", Name: "192.0.2.5"}})
	cases := map[string]string{
		"web1": "[a]", "WEB1.example.org.:9100": "[a]", "https://u:p@web1.example.org:8443/health?x=a@b": "[a]", "web1:8080/metrics": "[a]",
		"a": "[a]", "db1.oslo": "[b]", "db1:9100": "[b c]", "db1.oslo.example.com": "unmatched", "web10": "unmatched",
		"192.0.2.1:9100": "[a]", "[::ffff:192.0.2.1]:9100": "[a]", "192.0.2.2": "[b]", "http://[2001:db8:0::7]/": "[d]", "192.0.2.5:1": "[e]",
		"192.0.2.3": "unmatched", "192": "unmatched", ":9100": "unmatched",
		"switch-1:161": "[]", "192.0.2.9": "[]", "198.51.100.7": "[]", "[2001:db8::9]:1": "[]", "web1.staging.example.org": "[]",
		"198.51.100.2": "[b]", // an enrolled host in an unmanaged network
	}
	run := func() {
		for value, want := range cases {
			found, unmatched := m.matchAll(t.Context(), []string{address(value)}, nil)
			got := fmt.Sprint(found[address(value)].hosts)
			if len(unmatched) > 0 {
				got = "unmatched"
			}
			if got != want {
				t.Errorf("%s: got %s, want %s", value, got, want)
			}
		}
	}
	run()
	before := dns.lookups.Load()
	if run(); dns.lookups.Load() != before {
		t.Errorf("%d DNS lookups were repeated", dns.lookups.Load()-before)
	}
	for _, bad := range []string{"", "[a", "switch:161", "https://x", "10.0.0.0/33"} {
		if _, err := ParseUnmanaged([]string{bad}); err == nil {
			t.Errorf("the pattern %q is accepted", bad)
		}
	}
}

func TestAmbiguousSeriesAreRefused(t *testing.T) {
	for _, tc := range []struct {
		hosts  []Host
		series map[string]float64
		want   string
	}{
		{[]Host{{ID: "a", Name: "web1"}}, map[string]float64{"web1.a.org": 1, "web1.b.org": 2}, "several series match host web1"},
		{[]Host{{ID: "a", Name: "web1", Instance: "web1.b.org"}}, map[string]float64{"web1": 3, "web1.a.org": 1, "web1.b.org": 2}, "map[a:2]"},
		{[]Host{{ID: "a", Name: "web1.a.org"}, {ID: "b", Name: "web1.b.org"}}, map[string]float64{"web1": 1}, "matches several hosts"},
	} {
		r, err := new(Meter).assign(t.Context(), Values{ByHost: tc.series}, "instance", tc.hosts)
		if got := fmt.Sprint(r.byID, err); !strings.Contains(got, tc.want) {
			t.Errorf("%v: got %s, want %s", tc.series, got, tc.want)
		}
	}
}
