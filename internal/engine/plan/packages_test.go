package plan

import (
	"encoding/json"
	"strings"
	"testing"
	"time"
)

func TestUnusablePackagesHoldRolloutsAndKeepTheStop(t *testing.T) {
	now := time.Now()
	for section, want := range map[string]string{
		`{"version":1}`:                          "",
		`null`:                                   "older release",
		`{"runs":7,"version":2}`:                 "format 2",
		`{"version":1,"runs":7}`:                 "invalid report",
		`{"version":1,"verdicts":[{"rank":-1}]}`: "invalid rank",
		`{"version":1,"updates":{"a=1":{"claims":-1}}}`:                       "invalid count",
		`{"version":1,"runs":[{"sets":[{"packages":[{"name":"-o"}]}]}]}`:      "invalid report",
		`{"version":1,"incomplete":"` + strings.Repeat("x", maxPacked) + `"}`: "too large",
	} {
		var p Post
		if err := json.Unmarshal([]byte(`{"packages":`+section+`,"stop":{"by":"op"}}`), &p); err != nil || p.Stop == nil {
			t.Fatalf("%.80s: %v, stop %v", section, err, p.Stop)
		}
		b := &Board{Own: "region=eu", Others: []Entry{{Post: p, Shard: "region=us", Seen: now}}}
		if got := b.PackagesDoubt(now); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%.80s: got %q, want %q", section, got, want)
		}
	}
}

func TestPackageRolloutsOutwaitAnOfflineShard(t *testing.T) {
	now := time.Now()
	b := &Board{Own: "region=eu", Posted: 2, Others: []Entry{{Post: Post{Packages: &Packages{Version: PackagesVersion}}, Shard: "region=us", Seq: 1, Seen: now}}}
	if at := now.Add(AbsentAfter); b.PackagesTurn(at) || !strings.Contains(b.PackagesDoubt(at), "region=us is offline") {
		t.Error("rollouts do not wait")
	}
	if at := now.Add(AbsentAfter + time.Second); !b.PackagesTurn(at) || b.PackagesDoubt(at) != "" {
		t.Error("rollouts still wait")
	}
}
