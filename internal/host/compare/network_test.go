package compare

import (
	"encoding/binary"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/host/boot"
)

// inNamespace repeats the test in a network namespace of its own, and reports whether this is that run.
func inNamespace(t *testing.T) bool {
	t.Helper()
	const inside = "AFLOAT_TEST_NAMESPACE"
	if testing.Short() {
		t.Skip("needs a network namespace, ip and nft")
	}
	if os.Getenv(inside) != "" {
		return true
	}
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), inside+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}},
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return false
}

func shell(t *testing.T, script string) {
	t.Helper()
	if out, err := exec.Command("sh", "-ec", "PATH=$PATH:/usr/sbin:/sbin\n"+script).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
}

const (
	network = `ip link set lo up
ip link add up0 type veth peer name up1; ip link set up0 up; ip link set up1 up; ip address add 192.0.2.1/24 dev up0
ip -6 address add 2001:db8::1/64 dev up0 nodad
until ip link show up0 | grep -q 'state UP'; do sleep 0.05; done`
	firewall = `nft -f - <<E
table inet filter {
	set admins { type ipv4_addr; elements = { 192.0.2.9 } }
	chain input { type filter hook input priority 0; policy drop; iif lo accept; jump services; }
	chain services { tcp dport 80 accept; }
	chain output { type filter hook output priority 0; }
}
E`
	pod = `ip link add pod0 type veth peer name pod1; ip link set pod0 up; ip link set pod1 up; ip route add 10.1.0.5 dev pod0; ip rule add from 10.1.0.5 lookup 7
until ip link show pod0 | grep -q 'state UP'; do sleep 0.05; done`
	nodes = `for i in 0 1 2 3 4 5 6 7 8 9; do ip route add 10.244.$i.0/24 via 192.0.2.2; done`
)

// TestRealNetwork asks the real kernel and nft. Each case makes something, takes a snapshot, and changes it.
func TestRealNetwork(t *testing.T) {
	if !inNamespace(t) {
		return
	}
	shell(t, network)
	h := &Host{Root: "/", Run: boot.Here}
	for _, c := range []struct{ name, before, change, want string }{
		{"a route", "ip route add 10.9.0.0/16 via 192.0.2.2", "ip route del 10.9.0.0/16", "route:10.9.0.0/16"},
		{"a table", "ip route add default via 192.0.2.2 table 300", "ip route flush table 300", "route:0.0.0.0/0,table=300"},
		{"an IPv6 route", "ip -6 route add 2001:db8:9::/48 via 2001:db8::2", "ip -6 route del 2001:db8:9::/48", "route:2001:db8:9::/48"},
		{"a blackhole", "ip route add blackhole 10.8.0.0/16", "ip route del 10.8.0.0/16", "route:10.8.0.0/16"},
		{"a rule", "ip rule add fwmark 0x200 lookup 100", "ip rule del fwmark 0x200", "rule:from=0.0.0.0/0,fwmark=0x200,table=100"},
		{"the rule of an own address", "ip rule add from 192.0.2.1 lookup 5", "ip rule del from 192.0.2.1", "rule:from=192.0.2.1/32,table=5"},
		{"forwarding", "echo 1 >/proc/sys/net/ipv4/ip_forward", "echo 0 >/proc/sys/net/ipv4/ip_forward", "forwarding:ipv4"},
		{"the firewall", firewall, "nft flush ruleset", "chain:inet/filter/input chain:inet/filter/input,policy=drop"},
		{"the rules of a chain", firewall, "nft flush chain inet filter input", "chain:inet/filter/input"},
		{"the route of a pod that still runs", pod, "ip route del 10.1.0.5", "route:10.1.0.5/32"},

		{"a pod that stops", "ip route add 10.1.0.5 dev pod0", "ip link del pod0; ip rule del from 10.1.0.5", ""},
		{"another gateway", "ip route add 10.7.0.0/16 via 192.0.2.2", "ip route replace 10.7.0.0/16 via 192.0.2.3", ""},
		{"a rule that is added again", "ip rule add fwmark 1 lookup 9 priority 100", "ip rule del priority 100; ip rule add fwmark 1 lookup 9", ""},
		{"a lease", "ip route add 10.6.0.0/16 via 192.0.2.2 proto dhcp", "ip route del 10.6.0.0/16", ""},
		{"a routing daemon", "ip route add 10.5.0.0/16 via 192.0.2.2 proto bird", "ip route del 10.5.0.0/16", ""},
		{"a floating address", "ip address add 198.51.100.1/32 dev up0; ip route add 10.4.0.0/16 dev up0 src 198.51.100.1; ip rule add from 198.51.100.1 lookup 8",
			"ip address del 198.51.100.1/32 dev up0; ip rule del from 198.51.100.1", ""},
		{"a node that leaves", nodes, "ip route del 10.244.3.0/24", ""},
		{"the tables of a container and of fail2ban", `for t in ct-17 f2b-table; do nft "add table ip $t; add chain ip $t in { type filter hook input priority 0; }; add rule ip $t in counter"; done`,
			"nft delete table ip ct-17; nft delete table ip f2b-table", ""},
		{"most nodes", "true", "for i in 0 1 2 4 5; do ip route del 10.244.$i.0/24; done",
			"route:10.244.0.0/24 route:10.244.1.0/24 route:10.244.2.0/24 route:10.244.4.0/24 route:10.244.5.0/24"},
	} {
		shell(t, c.before)
		before, err := h.Take(t.Context())
		if lost, missingErr := h.Missing(t.Context(), before); err != nil || missingErr != nil || len(lost) > 0 {
			t.Fatalf("%s: without a change: %v, %v, %v", c.name, lost, err, missingErr)
		}
		shell(t, c.change)
		lost, err := h.Missing(t.Context(), before)
		var names []string
		for _, e := range lost {
			names = append(names, e.Name)
		}
		if slices.Sort(names); strings.Join(names, " ") != c.want || err != nil {
			t.Errorf("%s: lost %v (%v), want %s", c.name, names, err, c.want)
		}
	}
}

func TestCachedPathMTUIsNoRoute(t *testing.T) {
	for flags, want := range map[uint32]bool{0: true, unix.RTM_F_CLONED: false} {
		head := binary.NativeEndian.AppendUint32([]byte{unix.AF_INET, 32, 0, 0, unix.RT_TABLE_MAIN, unix.RTPROT_UNSPEC, 0, unix.RTN_UNICAST}, flags)
		if _, compared := routeOf(message{head: head}, links{}); compared != want {
			t.Errorf("flags %#x: compared: %v", flags, compared)
		}
	}
}

func TestIptablesChains(t *testing.T) {
	const saved = `*raw
:PREROUTING ACCEPT [0:0]
-A PREROUTING -d 172.17.0.2/32 ! -i docker0 -j DROP
COMMIT
*nat
:POSTROUTING ACCEPT [0:0]
-A POSTROUTING -m comment --comment "CNI portfwd" -j CNI-HOSTPORT-MASQ
COMMIT
*filter
:INPUT ACCEPT [0:0]
:FORWARD DROP [0:0]
:OUTPUT ACCEPT [0:0]
:own - [0:0]
-A INPUT -j own
-A OUTPUT -p tcp -j f2b-sshd
-A own -j ACCEPT
COMMIT
`
	var got []string
	for _, c := range parseIptables("ip", saved) {
		for _, e := range c.entries() {
			got = append(got, e.Name)
		}
	}
	if fmt.Sprint(got) != "[chain:ip/filter/INPUT chain:ip/filter/FORWARD,policy=drop]" {
		t.Errorf("got %v", got)
	}
}

func TestPatternsOfMayBeLost(t *testing.T) {
	route, port := Entry{Kind: Route, Name: "route:10.9.0.0/16"}, Entry{Kind: Listener, Name: "tcp:8080", Unit: "shop.service"}
	if !route.Matches([]string{"route:10.9.*"}) || !port.Matches([]string{"shop.service"}) || route.Matches([]string{"tcp:*", "[", "/*"}) {
		t.Error("a pattern is misread")
	}
}
