package answer

import (
	"net"
	"net/http"
	"net/netip"
	"testing"

	"github.com/afloat-project/afloat/internal/model/signals"
	"github.com/afloat-project/afloat/internal/model/software"
)

func TestAGatewaysErrorWithAQueueIsOverload(t *testing.T) {
	h := newHost(t)
	backend := h.listen()
	h.run("shop.service", 1, "/usr/bin/shop", backend)
	s := h.nginx("location / { proxy_pass http://127.0.0.1:" + port(backend) + "; }")
	before := h.working(signals.Query{})
	s.status.Store(http.StatusBadGateway)
	overloaded := func() bool {
		return len(h.Read(h.Context(), signals.Query{}, before).Where(func(r signals.Reading) bool { return r.Overloaded })) > 0
	}
	if overloaded() {
		t.Error("an idle backend counts as overloaded")
	}
	client, err := net.Dial("tcp", backend.Addr().String())
	h.must(err)
	defer client.Close()
	if !overloaded() {
		t.Error("a backend with a waiting client does not count as overloaded")
	}
}

func TestWhoIsAClient(t *testing.T) {
	const http, ssh = "0050", "0016"
	all := []request{{Endpoint: software.Endpoint{Socket: software.Socket{Network: "tcp", Address: netip.MustParseAddrPort("127.0.0.1:80")}}}}
	for name, c := range map[string]struct {
		port, from, state string
		want              bool
	}{
		"another machine":  {http, "020200C0", "01", true},
		"one that was":     {http, "020200C0", "06", true},
		"loopback":         {http, "0100007F", "01", false},
		"the host itself":  {http, "010200C0", "01", false},
		"an administrator": {ssh, "020200C0", "01", false},
		"the listener":     {http, "00000000", "0A", false},
	} {
		h := &host{T: t, Checker: Checker{Root: t.TempDir()}}
		h.write("proc/net/tcp", "0: 010200C0:"+c.port+" "+c.from+":9000 "+c.state+" 0:0 0:0 0 0 0 5\n")
		s := survey{root: h.Root, addresses: []netip.Addr{netip.MustParseAddr("192.0.2.1")}}
		if got := s.hasClients(all); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
