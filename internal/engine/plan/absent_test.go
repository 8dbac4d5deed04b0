package plan

import (
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/peers"
)

func TestDefaultLimitWithAnAbsentPeer(t *testing.T) {
	const none = peers.NoQuorum
	for name, tt := range map[string]struct {
		limit string
		// group has the absent host first. others is the number of hosts outside of it.
		group  []peers.Quorum
		others int
		// want is a part of why the second host waits, or "" if it starts.
		want string
	}{
		"no quorum":                 {"", []peers.Quorum{none, none, none}, 5, ""},
		"the last member":           {"", []peers.Quorum{none, none}, 5, "keeps one of them in service"},
		"a quorum":                  {"", []peers.Quorum{"etcd", "etcd", "etcd"}, 5, "majority of them in service, because etcd may be a quorum"},
		"a quorum that can spare":   {"", []peers.Quorum{"etcd", "etcd", "etcd", "etcd", "etcd"}, 5, ""},
		"older agents":              {"", []peers.Quorum{"", "", ""}, 5, "because an agent does not report"},
		"the absent one is older":   {"", []peers.Quorum{"", none, none}, 5, "because an agent does not report"},
		"one peer may be a member":  {"", []peers.Quorum{none, none, "shop"}, 5, "because shop may be a quorum"},
		"a fleet of three":          {"", []peers.Quorum{none, none, none}, 0, ""},
		"three with a doubt":        {"", []peers.Quorum{none, none, "shop"}, 0, "(limit: 1"},
		"a written limit":           {"unavailable: 1", []peers.Quorum{none, none, none}, 5, "(limit: 1"},
		"a written quorum":          {"unavailable: quorum", []peers.Quorum{none, none, none}, 0, "quorum"},
		"a written limit with room": {"unavailable: 2", []peers.Quorum{"etcd", "etcd", "etcd"}, 5, ""},
	} {
		pol, err := policy.Parse([]byte("name: p\ntarget: {packages: all}\nwaves: [{size: 100%}]\n" + tt.limit))
		if err != nil {
			t.Fatal(err)
		}
		p := New(pol)
		for i := range len(tt.group) + tt.others {
			h := Host{State: Fit, Order: uint64(i), Out: i == 0, Condition: Condition{Peers: "others"}}
			if i < len(tt.group) {
				h.Condition = Condition{Peers: "group", Quorum: tt.group[i]}
			}
			p.Set(int32(i), h)
		}
		got := ""
		if b := p.Limited(1, time.Unix(0, 0)); b != nil {
			got = b.Text
		}
		if (got == "") != (tt.want == "") || !strings.Contains(got, tt.want) {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}
