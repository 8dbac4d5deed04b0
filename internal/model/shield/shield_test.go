package shield

import (
	"maps"
	"regexp"
	"slices"
	"testing"
	"time"
)

func someModules() Tree {
	return Tree{
		"rds": {Path: "net/rds/rds.ko"}, "rds_tcp": {Path: "net/rds/rds_tcp.ko", Needs: []string{"rds"}},
		"tunnel": {Path: "net/ipv4/tunnel.ko"}, "rxrpc": {Path: "net/rxrpc/rxrpc.ko", Needs: []string{"tunnel"}}, "kafs": {Path: "fs/afs/kafs.ko", Needs: []string{"rxrpc"}},
		"nvme": {Path: "drivers/nvme/nvme.ko"}, "xts": {Path: "crypto/xts.ko"}, "sunrpc": {Path: "net/sunrpc/sunrpc.ko"}, "zfs": {Path: "updates/dkms/zfs.ko"},
		"card": {Path: "net/x/card.ko", Device: true}, "soft": {Path: "net/x/soft.ko", Soft: true},
	}
}

func TestBlockable(t *testing.T) {
	if got := someModules().Blockable(); !maps.EqualFunc(got, map[string][]string{"rds": {"rds_tcp"}, "rds_tcp": nil, "rxrpc": {"kafs"}, "tunnel": {"kafs", "rxrpc"}}, slices.Equal) {
		t.Errorf("may be blocked: %v", got)
	}
}

func TestOnlyAUsedDependentIsAnObstacle(t *testing.T) {
	tree, order := someModules(), Order{Rollout: "r1", Modules: []string{"rxrpc"}}
	blocked, err := Rules{}.Take(order, Host{Tree: tree})
	if err != nil || !slices.Equal(blocked.Blocked, order.Modules) {
		t.Fatalf("blocked %v beside the unused kafs, error %v", blocked.Blocked, err)
	}
	inUse := Host{Tree: tree, Usage: History{}.Saw("one", time.Minute, []string{"kafs"}).Usage(tree)}
	if _, err := (Rules{}).Take(order, inUse); err == nil {
		t.Error("blocked a module that the loaded kafs needs")
	}
	if got := blocked.Settle(inUse).Blocked; len(got) > 0 {
		t.Errorf("%v stay blocked once kafs is in use", got)
	}
}

func TestHistory(t *testing.T) {
	h := History{}.Saw("one", time.Minute, []string{"rds"})
	unused := func(days int, module string, want bool) {
		t.Helper()
		if err := h.Usage(someModules()).Check(days, module); (err == nil) != want {
			t.Errorf("%s for %d days: %v", module, days, err)
		}
	}
	unused(0, "rds", false)
	h = h.Saw("one", 90*Day, nil) // nobody has looked in between
	unused(0, "rds", true)
	unused(1, "rds_tcp", false)
	for hour := range 5 * 24 {
		if h = h.Saw("two", time.Duration(hour)*time.Hour, nil); hour == 50 {
			h = h.Saw("two", h.Uptime, []string{"rds"})
		}
	}
	unused(2, "rds", true)
	unused(3, "rds", false)
	unused(5, "rds_tcp", true)
	unused(6, "rds_tcp", false)
}

func TestSettle(t *testing.T) {
	rds := []string{"rds"}
	r := Rules{Orders: []Order{{Rollout: "r1", Modules: rds}, {Rollout: "r2", Modules: rds}}}
	needed := someModules()
	needed["nic"] = Module{Path: "drivers/net/nic.ko", Needs: rds}
	for name, tc := range map[string]struct {
		on   Host
		want []string
	}{
		"one of two fixes":        {Host{Tree: someModules(), Fixed: map[string][]string{"r1": rds}}, rds},
		"both fixes":              {Host{Tree: someModules(), Fixed: map[string][]string{"r1": rds, "r2": rds}}, nil},
		"root has loaded it":      {Host{Tree: someModules(), Usage: Usage{Used: map[string]int{"rds": Loaded}}}, nil},
		"another kernel needs it": {Host{Tree: needed}, nil},
	} {
		if got := r.Settle(tc.on).Blocked; !slices.Equal(got, tc.want) {
			t.Errorf("%s: blocked are %v", name, got)
		}
	}
}

// FuzzOrder: whatever a server orders, modprobe gets comments and allowed blocks only.
func FuzzOrder(f *testing.F) {
	for _, seed := range []string{"r1/rds,rds-tcp/0/fixed", "r1/nvme/0/", "r1/*/0/", "r1/rds/0/\ninstall a b", "r1\noptions a b/rds/0/", "r1/rds/0/\\", "r1//0/"} {
		f.Add(seed)
	}
	harmless := regexp.MustCompile(`^(#[^\n\\]*\n|install (rds(_tcp)?|rxrpc|tunnel) /bin/false\n)*$`)
	f.Fuzz(func(t *testing.T, text string) {
		o, err := ParseOrder(text)
		if err != nil {
			return
		}
		r, _ := Rules{}.Take(o, Host{Tree: someModules()})
		if file := r.String(); !harmless.MatchString(file) || ParseRules(file).String() != file {
			t.Errorf("%q becomes %q", text, file)
		}
	})
}
