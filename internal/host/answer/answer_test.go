package answer

import (
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/afloat-project/afloat/internal/model/signals"
)

// host has made-up processes, which hold real sockets of the test. The suite "regressions" has the real programs.
type host struct {
	*testing.T
	Checker
	pids int
}

func newHost(t *testing.T) *host {
	h := &host{T: t, Checker: Checker{Root: t.TempDir()}, pids: 100}
	h.link("/proc/self/net", "proc/net")
	return h
}

func (h *host) must(err error) {
	h.Helper()
	if err != nil {
		h.Fatal(err)
	}
}

func (h *host) write(name, text string) {
	h.must(os.MkdirAll(filepath.Dir(filepath.Join(h.Root, name)), 0o755))
	h.must(os.WriteFile(filepath.Join(h.Root, name), []byte(text), 0o644))
}

func (h *host) link(target, name string) {
	h.must(os.MkdirAll(filepath.Dir(filepath.Join(h.Root, name)), 0o755))
	h.must(os.Symlink(target, filepath.Join(h.Root, name)))
}

// run adds a process to a cgroup, and returns its ID.
func (h *host) run(cgroup string, parent int, command string, sockets ...syscall.Conn) int {
	h.pids++
	dir, args := fmt.Sprint("proc/", h.pids), strings.Fields(command)
	h.write(dir+"/cgroup", "0::/"+cgroup+"\n")
	h.write(dir+"/stat", fmt.Sprintf("%d (%s) S %d%s", h.pids, filepath.Base(args[0]), parent, strings.Repeat(" 1", 20)))
	h.write(dir+"/status", fmt.Sprintf("Uid:\t%d\n", os.Geteuid()))
	h.write(dir+"/cmdline", strings.Join(args, "\x00"))
	h.link(args[0], dir+"/exe")
	for i, s := range sockets {
		raw, err := s.SyscallConn()
		h.must(err)
		h.must(raw.Control(func(fd uintptr) {
			target, err := os.Readlink(fmt.Sprint("/proc/self/fd/", fd))
			h.must(err)
			h.link(target, fmt.Sprint(dir, "/fd/", i))
		}))
	}
	return h.pids
}

func (h *host) end(pid int) { h.must(os.RemoveAll(fmt.Sprint(h.Root, "/proc/", pid))) }

func (h *host) listen() *net.TCPListener {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	h.must(err)
	h.Cleanup(func() { _ = l.Close() })
	return l
}

func port(l net.Listener) string { return fmt.Sprint(l.Addr().(*net.TCPAddr).Port) }

// working returns the readings from before a change.
func (h *host) working(q signals.Query) signals.Readings {
	found, err := h.Find(h.Context(), q)
	h.must(err)
	return h.Read(h.Context(), q, found).In(signals.Works)
}

func schemes(all signals.Readings) string {
	var found []string
	for _, r := range all {
		scheme, _, _ := strings.Cut(r.Name, ":")
		found = append(found, scheme)
	}
	return strings.Join(found, " ")
}

// site is a web server whose status the test sets.
type site struct {
	*httptest.Server
	listener         *net.TCPListener
	pid              int
	status, requests atomic.Int32
	badTLS           atomic.Bool
}

// nginx starts the site shop.test with some directives.
func (h *host) nginx(directives string) *site {
	s := &site{listener: h.listen()}
	s.status.Store(http.StatusOK)
	s.Server = &httptest.Server{Listener: s.listener, EnableHTTP2: true, Config: &http.Server{ErrorLog: log.New(io.Discard, "", 0)}}
	s.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.requests.Add(1)
		if got := fmt.Sprint(r.Proto, r.URL, r.TLS.ServerName, " ", r.Host); got != "HTTP/2.0/shop.test shop.test:"+port(s.listener) {
			h.Errorf("the request is %s", got)
		}
		w.Header().Set("Location", "/elsewhere")
		w.WriteHeader(int(s.status.Load()))
	})
	s.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		return nil, map[bool]error{true: io.EOF}[s.badTLS.Load()]
	}}
	s.StartTLS()
	h.Cleanup(s.Close)
	h.write("etc/nginx/nginx.conf", fmt.Sprintf("http { server { listen %s ssl; server_name shop.test; %s } }", port(s.listener), directives))
	s.pid = h.run("nginx.service", 1, "/usr/sbin/nginx", s.listener)
	return s
}

var (
	inTrial    = signals.Query{Began: time.Unix(1, 0), Touched: []string{"nginx.service", "app.service"}}
	untouched  = signals.Query{Began: inTrial.Began}
	inRotation = signals.Query{Began: inTrial.Began, Touched: inTrial.Touched, InRotation: true}
)

func TestStatuses(t *testing.T) {
	for _, c := range []struct {
		before, after int32
		directives    string
		q             signals.Query
		want          signals.State
	}{
		{200, 302, "", inTrial, signals.Works},
		{404, 403, "", inTrial, signals.Works},
		{200, 500, "", inRotation, signals.Fails},
		{401, 500, "", untouched, signals.Fails},
		{200, 503, "", inTrial, signals.NotReady},
		{200, 403, "", inTrial, signals.Fails},
		{301, 404, "", inTrial, signals.Fails},
		{200, 404, "", signals.Query{}, signals.Fails}, // it varies before the change
		{200, 404, "", untouched, signals.Unknown},
		{200, 404, "", inRotation, signals.Unknown},
		{200, 429, "", inTrial, signals.Unknown},
		{200, 503, "limit_req zone=a;", inTrial, signals.Unknown},
		{200, 403, "limit_conn a 1; limit_conn_status 403;", inTrial, signals.Unknown},
	} {
		h := newHost(t)
		s := h.nginx(c.directives)
		s.status.Store(c.before)
		before := h.working(signals.Query{})
		s.status.Store(c.after)
		after := h.Read(t.Context(), c.q, before)
		if schemes(after) != "tls1.2 https" || after[0].State != signals.Works || after[1].State != c.want || s.requests.Load() != 2 {
			t.Errorf("%+v: got %+v after %d requests", c, after, s.requests.Load())
		} else if c.want == signals.Fails && !after[1].Relayed {
			t.Errorf("%+v is not relayed", c)
		}
	}
}

func TestBrokenTLS(t *testing.T) {
	h := newHost(t)
	s := h.nginx("")
	before := h.working(signals.Query{})
	s.badTLS.Store(true)
	if failing := h.Read(t.Context(), inRotation, before).In(signals.Fails); schemes(failing) != "https" {
		t.Errorf("in rotation: %+v", failing)
	}
	failing := h.Read(t.Context(), inTrial, before).In(signals.Fails)
	if schemes(failing) != "tls1.2 https" || failing[1].Relayed || failing[1].Name != "https://shop.test:"+port(s.listener)+"/" {
		t.Errorf("got %+v", failing)
	}
	if left := h.working(signals.Query{}); len(left) > 0 {
		t.Errorf("%+v has not dropped out", left)
	}
}

func TestWhichSitesGetRequests(t *testing.T) {
	behind := func(cgroup, command string) func(*host) string {
		return func(h *host) string {
			l := h.listen()
			h.run(cgroup, 1, command, l)
			return "proxy_pass http://localhost:" + port(l) + ";"
		}
	}
	fail2ban := func(config string) func(*host) string {
		return func(h *host) string {
			h.run("fail2ban.service", 1, "/usr/bin/fail2ban-server")
			h.write("etc/fail2ban/jail.d/own.local", config)
			return ""
		}
	}
	for name, c := range map[string]struct {
		directives func(*host) string
		noHTTP     bool
		want       string
	}{
		"a local backend":           {behind("app.service", "/srv/app"), false, "tls1.2 https"},
		"NoHTTP":                    {behind("app.service", "/srv/app"), true, "tls1.2 tls"},
		"an idle backend":           {behind("init.scope", "/usr/lib/systemd/systemd"), false, "tls1.2 tls"},
		"a user's backend":          {behind("user.slice/user@1000.service/app.service", "/srv/app"), false, "tls1.2 tls"},
		"a tunnel":                  {behind("tunnel.service", "/usr/bin/socat"), false, "tls1.2 tls"},
		"a cache":                   {behind("varnish.service", "/usr/sbin/varnishd"), false, "tls1.2 tls"},
		"another host":              {func(*host) string { return "proxy_pass http://192.0.2.200;" }, false, "tls1.2 tls"},
		"a port without a listener": {func(*host) string { return "proxy_pass http://127.0.0.1:1;" }, false, "tls1.2 tls"},
		"fail2ban":                  {fail2ban(""), false, "tls1.2 https"},
		"fail2ban for itself":       {fail2ban("ignoreself = false"), false, "tls1.2 tls"},
		"fail2ban with ignoreip":    {fail2ban("ignoreself = false\nignoreip = 127.0.0.1/8"), false, "tls1.2 https"},
	} {
		h := newHost(t)
		s := h.nginx(c.directives(h))
		if got := schemes(h.working(signals.Query{NoHTTP: c.noHTTP})); got != c.want || (s.requests.Load() > 0) != (got == "tls1.2 https") {
			t.Errorf("%s: got %q after %d requests, want %q", name, got, s.requests.Load(), c.want)
		}
	}
}

func TestABadRequestIsNotRepeated(t *testing.T) {
	h := newHost(t)
	h.nginx("").status.Store(http.StatusBadRequest)
	if got := schemes(h.working(signals.Query{})); got != "tls1.2" {
		t.Errorf("got %q", got)
	}
}

func TestOnlyTheServiceIsAsked(t *testing.T) {
	for _, c := range []struct {
		cgroup, command string
		holds           bool
		want            signals.State
	}{
		{"nginx.service", "/usr/sbin/nginx", true, signals.Fails},
		{"nginx.service", "/usr/sbin/nginx", false, signals.NotReady},
		{"nginx.service", "/srv/other", true, signals.Unknown},
		{"other.service", "/usr/sbin/nginx", true, signals.Unknown},
		{"user.slice/session-1.scope", "/usr/sbin/nginx", true, signals.Unknown},
		{"user.slice/user@1000.service/nginx.service", "/usr/sbin/nginx", true, signals.Unknown},
		{"init.scope", "/usr/lib/systemd/systemd", true, signals.Unknown},
	} {
		h := newHost(t)
		s := h.nginx("")
		before := h.working(signals.Query{})
		h.end(s.pid)
		s.status.Store(http.StatusInternalServerError)
		h.run(c.cgroup, 1, c.command, map[bool][]syscall.Conn{true: {s.listener}}[c.holds]...)
		after := h.Read(t.Context(), inTrial, before)
		if asked := s.requests.Load() > 1; after[1].State != c.want || asked != (c.want == signals.Fails) {
			t.Errorf("%+v: got %+v (asked: %t)", c, after[1], asked)
		}
	}
}

func TestAStoppedBackendIsNoEvidence(t *testing.T) {
	h := newHost(t)
	l := h.listen()
	app := h.run("app.service", 1, "/srv/app", l)
	s := h.nginx("proxy_pass http://" + l.Addr().String() + ";")
	before := h.working(signals.Query{})
	s.status.Store(http.StatusBadGateway)
	h.end(app)
	h.must(l.Close())
	if got := h.Read(t.Context(), inTrial, before)[1]; got.State != signals.Unknown || !slices.Equal(got.Files, []string{"/srv/app"}) {
		t.Errorf("while it is stopped: %+v", got)
	}
	h.run("app.service", 1, "/srv/app")
	if got := h.Read(t.Context(), inTrial, before)[1]; got.State != signals.NotReady {
		t.Errorf("while it starts: %+v", got)
	}
}

func TestAServersChildIsNoServer(t *testing.T) {
	for listens, want := range map[bool]int{false: 1, true: 0} {
		h := newHost(t)
		parent := h.run("app.service", 1, "/srv/app", map[bool][]syscall.Conn{true: {h.listen()}}[listens]...)
		h.run("app.service", parent, "/usr/bin/memcached", h.listen())
		if found, err := h.Find(t.Context(), signals.Query{}); len(found) != want || err != nil {
			t.Errorf("the parent listens: %t; found %+v, %v", listens, found, err)
		}
	}
}

func TestASilentServerIsNotReady(t *testing.T) {
	h := newHost(t)
	h.run("memcached.service", 1, "/usr/bin/memcached", h.listen())
	s, err := surveyOf(h.Root)
	h.must(err)
	if got := s.requests(signals.Query{})[0].make(t.Context(), 10*time.Millisecond); got.state != signals.NotReady {
		t.Errorf("got %+v", got)
	}
}

// play serves one client. The steps are separated by "|": a text to send, "<" and a text to expect, or "TLS".
func play(t *testing.T, l net.Listener, config *tls.Config, script string) {
	conn, err := l.Accept()
	if err != nil {
		t.Error(err)
		return
	}
	defer func() { _ = conn.Close() }()
	for step := range strings.SplitSeq(script, "|") {
		if want, reads := strings.CutPrefix(step, "<"); reads {
			got := make([]byte, len(want))
			if _, err := io.ReadFull(conn, got); string(got) != want {
				t.Errorf("%q: the client sent %q (%v), want %q", script, got, err, want)
			}
		} else if step == "TLS" {
			secured := tls.Server(conn, config)
			conn, _ = secured, secured.Handshake() // the client's reading shows an error
		} else {
			_, _ = io.WriteString(conn, step) // the same
		}
	}
}

func TestOpenings(t *testing.T) {
	const (
		postfix, dovecot   = "/usr/lib/postfix/sbin/master", "/usr/sbin/dovecot"
		hello              = "220-wait\r\n|220 mail\r\n|<EHLO [127.0.0.1]\r\n|"
		offer              = hello + "250-STARTTLS\r\n250 DSN\r\n|<STARTTLS\r\n|"
		smtp               = offer + "220 go\r\n|TLS|<EHLO [127.0.0.1]\r\n|250 ok\r\n|<QUIT\r\n"
		imap               = "* OK\r\n|<a CAPABILITY\r\n|* CAPABILITY STARTTLS\r\na OK\r\n|<b STARTTLS\r\n|b OK\r\n|TLS|<c LOGOUT\r\n"
		pop                = "+OK\r\n|<CAPA\r\n|+OK\r\nSTLS\r\n.\r\n|<STLS\r\n|+OK\r\n|TLS|<QUIT\r\n"
		sslRequest         = "<\x00\x00\x00\x08\x04\xd2\x16\x2f|"
		mysql              = "\x12\x00\x00\x00\x0a8\x00idid12345678\x00\x00\x02"
		ping, pong         = "<PING\r\n|", "<PING\r\n|+PONG\r\n"
		version, memcached = "<version\r\n|", "/usr/bin/memcached"
	)
	certified := httptest.NewTLSServer(nil)
	defer certified.Close()
	for _, c := range []struct {
		program, service, before, after string
		want                            signals.State
	}{
		{postfix, "", smtp, smtp, signals.Works},
		{postfix, "", smtp, offer + "454 4.7.0 TLS not available due to local problem\r\n|<QUIT\r\n", signals.Fails},
		{postfix, "", smtp, offer + "220 go\r\n", signals.Fails},
		{postfix, "", smtp, hello + "250 DSN\r\n|<QUIT\r\n", signals.Fails},
		{postfix, "", hello + "250 DSN\r\n", hello + "250 DSN\r\n", signals.Works},
		{postfix, "", smtp, "421 4.7.0 mail Error: too many connections\r\n", signals.Unknown},
		{postfix, "", smtp, "421 4.3.2 shutting down\r\n", signals.NotReady},
		{postfix, "", smtp, strings.Repeat("220-endless\r\n", 10_000), signals.Fails},
		{dovecot, "imap", imap, imap, signals.Works},
		{dovecot, "imap", imap, "* OK Waiting\r\n|<a CAPABILITY\r\n|* BYE Auth process broken\r\n", signals.Fails},
		{dovecot, "pop3", pop, "-ERR broken\r\n", signals.Fails},
		{"/usr/bin/postgres", "", sslRequest + "S|TLS", sslRequest + "S", signals.Fails},
		{"/usr/bin/postgres", "", sslRequest + "N", sslRequest + "E", signals.Unknown},
		{"/usr/sbin/mariadbd", "", mysql, "", signals.Fails},
		{"/usr/sbin/mariadbd", "", mysql, "\x07\x00\x00\x00\xff\x10\x04many", signals.Unknown},
		{"/usr/bin/redis-server", "", pong, ping + "-NOAUTH Authentication required.\r\n", signals.Works},
		{"/usr/bin/redis-server", "", pong, ping + "-LOADING\r\n", signals.NotReady},
		{"/usr/bin/redis-server", "", pong, ping + "-ERR max number of clients reached\r\n", signals.Unknown},
		{"/usr/bin/redis-server", "", pong, ping + "-ERR unknown command\r\n", signals.Fails},
		{memcached, "", version + "VERSION 1\r\n", version + "ERROR\r\n", signals.Fails},
	} {
		h := newHost(t)
		l := h.listen()
		h.write("etc/postfix/master.cf", port(l)+" inet n - y - - smtpd")
		h.write("etc/dovecot/dovecot.conf", fmt.Sprintf("service %s-login {\ninet_listener a {\nport = %s\n}\n}", c.service, port(l)))
		h.write("etc/my.cnf", "port = "+port(l))
		h.run("a.service", 1, c.program, l)
		done := make(chan struct{})
		go func() {
			defer close(done)
			play(t, l, certified.TLS, c.before)
			play(t, l, certified.TLS, c.after)
		}()
		after := h.Read(t.Context(), inRotation, h.working(signals.Query{}))
		if len(after) != 1 || after[0].State != c.want {
			t.Errorf("%s, %.80q: got %+v, want %q", c.program, c.after, after, c.want)
			h.must(l.Close())
		}
		<-done
	}
}

func TestUnixSocket(t *testing.T) {
	h := newHost(t)
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: filepath.Join(t.TempDir(), "redis.sock")})
	h.must(err)
	defer func() { _ = l.Close() }()
	h.run("redis.service", 1, "/usr/bin/redis-server", l)
	go play(t, l, nil, "<PING\r\n|+PONG\r\n")
	before := h.working(signals.Query{})
	if len(before) != 1 || before[0].Name != "redis://redis.sock" {
		t.Fatalf("got %+v", before)
	}
	other, err := net.Listen("unix", l.Addr().String()+".new")
	h.must(err)
	defer func() { _ = other.Close() }()
	h.must(os.Rename(other.Addr().String(), l.Addr().String()))
	if got := h.Read(t.Context(), inRotation, before)[0]; got.State != signals.Unknown {
		t.Errorf("with another program's socket in its place: %+v", got)
	}
}

func TestDNS(t *testing.T) {
	known, unknown := dnsmessage.Header{Authoritative: true}, dnsmessage.Header{RCode: dnsmessage.RCodeRefused}
	for _, c := range []struct {
		before, after dnsmessage.Header
		want          signals.State
	}{
		{known, known, signals.Works},
		{unknown, unknown, signals.Works},
		{known, unknown, signals.Fails},
		{unknown, dnsmessage.Header{RCode: dnsmessage.RCodeServerFailure}, signals.Fails},
		{known, dnsmessage.Header{Truncated: true}, signals.Unknown},
	} {
		h := newHost(t)
		h.write("proc/sys/net/ipv4/ip_local_port_range", "1 1") // a UDP socket in that range is a client's
		l := h.listen()
		udp, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(l.Addr().(*net.TCPAddr).AddrPort()))
		h.must(err)
		h.run("named.service", 1, "/usr/sbin/named", l, udp)
		go func() {
			for _, header := range []dnsmessage.Header{c.before, c.after} {
				var m dnsmessage.Message
				packet := make([]byte, 512)
				n, from, err := udp.ReadFrom(packet)
				if err != nil || m.Unpack(packet[:n]) != nil || m.RecursionDesired {
					return // the reading shows it
				}
				header.ID, header.Response = m.ID, true
				if m.Header = header; header.Authoritative {
					m.Answers = []dnsmessage.Resource{{Header: dnsmessage.ResourceHeader{Name: m.Questions[0].Name}, Body: &dnsmessage.AResource{}}}
				}
				packet, _ = m.Pack()
				_, _ = udp.WriteTo(packet, from)
			}
		}()
		if after := h.Read(t.Context(), inRotation, h.working(signals.Query{})); len(after) != 1 || after[0].State != c.want {
			t.Errorf("%+v: got %+v", c, after)
		}
		h.must(udp.Close())
	}
}
