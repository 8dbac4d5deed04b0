package answer

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"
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

// crowd opens connections that a listener's queue has room for, or that its server keeps open.
func (h *host) crowd(l net.Listener, clients int) {
	for range clients {
		client, err := net.Dial("tcp", l.Addr().String())
		h.must(err)
		h.Cleanup(func() { _ = client.Close() })
	}
}

func TestAFullServerMayCloseConnections(t *testing.T) {
	for name, c := range map[string]struct {
		onFailing, onOther int
		otherWorks, want   bool
	}{
		"a few clients":                    {onFailing: fullWebServer - 10},
		"as many as a limit allows":        {onFailing: fullWebServer, want: true},
		"on another port, which fails too": {onOther: fullWebServer, want: true},
		"on another port, which works":     {onOther: fullWebServer, otherWorks: true},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t)
			var closes [2]atomic.Bool
			listeners := [2]*net.TCPListener{h.listen(), h.listen()}
			for i, l := range listeners {
				server := http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
					if closes[i].Load() {
						panic(http.ErrAbortHandler)
					}
				})}
				go func() { _ = server.Serve(l) }() // it ends with the listener
			}
			h.write("etc/nginx/nginx.conf", fmt.Sprintf("http { server { listen %s; } server { listen %s; } }", port(listeners[0]), port(listeners[1])))
			h.run("nginx.service", 1, "/usr/sbin/nginx", listeners[0], listeners[1])
			before := h.working(signals.Query{})
			h.crowd(listeners[0], c.onFailing)
			h.crowd(listeners[1], c.onOther)
			closes[0].Store(true)
			closes[1].Store(!c.otherWorks)
			got := h.Read(t.Context(), inRotation, before[:1])[0]
			if got.Overloaded != c.want || (got.State == signals.Fails) == c.want {
				t.Errorf("got %+v", got)
			}
		})
	}
}

// Debian's /run/php/php-fpm.sock is such a link.
func TestABackendBehindALink(t *testing.T) {
	for name, c := range map[string]struct{ cgroup, want string }{
		"a service":             {"app.service", "tls1.2 https"},
		"a user's program":      {"user.slice/user-1000.slice/user@1000.service/app.slice/a.service", "tls1.2 tls"},
		"a socket that is dead": {"", "tls1.2 tls"},
	} {
		h := newHost(t)
		l, err := net.ListenUnix("unix", &net.UnixAddr{Name: h.Root + "/8.2.sock"})
		h.must(err)
		h.Cleanup(func() { _ = l.Close() })
		h.link("8.2.sock", "php.sock")
		if c.cgroup == "" {
			l.SetUnlinkOnClose(false)
			h.must(l.Close())
		} else {
			h.run(c.cgroup, 1, "/usr/sbin/php-fpm8.2", l)
		}
		h.nginx("fastcgi_pass unix:/php.sock;")
		got := h.working(signals.Query{})
		if knowsBackend := strings.Contains(got[len(got)-1].Target, "app.service"); schemes(got) != c.want || knowsBackend != (c.cgroup == "app.service") {
			t.Errorf("%s: got %+v", name, got)
		}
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
