package fleetcmd

import (
	"net"
	"strings"
	"testing"
)

func TestOnlyALinkWithTheHostNameGetsAddresses(t *testing.T) {
	var addresses []net.Addr
	for _, ip := range []string{"127.0.0.1", "192.0.2.7", "fe80::1", "2001:db8::7"} {
		addresses = append(addresses, &net.IPNet{IP: net.ParseIP(ip)})
	}
	for link, want := range map[string]string{
		"https://vm:7443/sign-in?key=K":          "https://192.0.2.7:7443/sign-in?key=K https://[2001:db8::7]:7443/sign-in?key=K",
		"https://example.org:7443/sign-in?key=K": "",
		"https://vm/sign-in?key=K":               "", // a reverse proxy needs its name
	} {
		if got := strings.Join(linksByAddress(link, "vm", addresses), " "); got != want {
			t.Errorf("%s: got %q, want %q", link, got, want)
		}
	}
}
