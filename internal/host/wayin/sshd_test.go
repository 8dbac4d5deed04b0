package wayin

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/crypto/ssh"

	"github.com/afloat-project/afloat/internal/model/signals"
)

// sshHost has one server on loopback, with the files in /proc and the units that would belong to it.
type sshHost struct {
	files
	port uint16

	mu       sync.Mutex
	serve    func(net.Conn)
	units    map[string]string
	sources  []netip.Addr
	commands []string
}

const (
	daemon        = "ssh.service"
	socket        = "ssh.socket"
	startsSSHD    = "ExecStart={ path=/usr/sbin/sshd ; argv[]=/usr/sbin/sshd -D }\n"
	startsHandler = "ExecStart={ path=/usr/sbin/sshd ; argv[]=/usr/sbin/sshd -i }\n"
	running       = startsSSHD + "ActiveState=active\nMainPID=50\n"
)

// newSSHHost returns a host whose socket has a value of Accept, or "" if sshd opens its own port.
func newSSHHost(t *testing.T, accept string) *sshHost {
	h := &sshHost{files: files{t, t.TempDir()}}
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	h.must(err)
	t.Cleanup(func() { _ = l.Close() })
	h.port, h.serve = netip.MustParseAddrPort(l.Addr().String()).Port(), h.sshd("SSH-2.0-OpenSSH_9.2p1", nil)
	listens := fmt.Sprintf("ActiveState=active\nAccept=%s\nListen=/run/ssh.sock (Stream)\nListen=0.0.0.0:%d (Stream)\n", accept, h.port)
	holder := "1"
	switch accept {
	case "":
		h.units, holder = map[string]string{daemon: running}, "50"
	case "no":
		h.units = map[string]string{socket: listens + "Triggers=ssh.service\n", daemon: startsSSHD + "ActiveState=inactive\nMainPID=0\n"}
	case "yes":
		h.units = map[string]string{socket: listens + "NRefused=0\n", "ssh@afloat.service": startsHandler}
	}
	h.listen("00000000:7")
	h.must(os.Symlink("socket:[7]", h.path("proc/"+holder+"/fd/3")))
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			h.mu.Lock()
			h.sources = append(h.sources, netip.MustParseAddrPort(conn.RemoteAddr().String()).Addr())
			serve := h.serve
			h.mu.Unlock()
			serve(conn)
			_ = conn.Close()
		}
	}()
	return h
}

// listen lists sockets of the form ADDRESS:INODE on the server's port.
func (h *sshHost) listen(sockets ...string) {
	table := "heading\n"
	for _, s := range sockets {
		address, inode, _ := strings.Cut(s, ":")
		table += fmt.Sprintf("0: %s:%04X 00000000:0000 0A 0:0 0:0 0 0 0 %s\n", address, h.port, inode)
	}
	h.edit("proc/net/tcp", table)
}

func (h *sshHost) set(unit, properties string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.units[unit] = properties
}

func (h *sshHost) setServer(serve func(net.Conn)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.serve = serve
}

// wrongSigner signs with another key than it shows.
type wrongSigner struct {
	ssh.Signer
	shown ssh.PublicKey
}

func (w wrongSigner) PublicKey() ssh.PublicKey { return w.shown }

func (h *sshHost) newKey() ssh.Signer {
	_, private, err := ed25519.GenerateKey(nil)
	h.must(err)
	key, err := ssh.NewSignerFromKey(private)
	h.must(err)
	return key
}

// sshd returns a server that fails the test at any attempt to log in.
func (h *sshHost) sshd(version string, key ssh.Signer) func(net.Conn) {
	config := &ssh.ServerConfig{ServerVersion: version, NoClientAuth: true,
		AuthLogCallback: func(_ ssh.ConnMetadata, method string, _ error) { h.Errorf("an attempt to log in with %q", method) }}
	if key == nil {
		key = h.newKey()
	}
	config.AddHostKey(key)
	return func(conn net.Conn) { _, _, _, _ = ssh.NewServerConn(conn, config) }
}

func says(text string) func(net.Conn) {
	return func(conn net.Conn) { _, _ = io.WriteString(conn, text) }
}

func (h *sshHost) checker() Checker {
	return Checker{Root: h.root, Ask: func(_ context.Context, _ string, args ...string) (text string, _ error) {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.commands = append(h.commands, strings.Join(args, " "))
		for name, properties := range h.units {
			if args[0] == "show" && slices.ContainsFunc(args, func(pattern string) bool { ok, _ := path.Match(pattern, name); return ok }) {
				text += "Id=" + name + "\n" + properties + "\n"
			}
		}
		return text, nil
	}}
}

func (h *sshHost) working() signals.Readings {
	h.Helper()
	found, err := h.checker().Find(h.Context(), signals.Query{})
	h.must(err)
	return working(h.T, h.checker(), found, fmt.Sprint("SSH on port ", h.port))
}

func TestSSHAfterAChange(t *testing.T) {
	serves := func(serve func(net.Conn)) func(*sshHost) { return func(h *sshHost) { h.setServer(serve) } }
	for name, c := range map[string]struct {
		accept  string
		change  func(*sshHost)
		want    signals.State
		detail  string
		ignored bool // it gets no connection
	}{
		"nothing": {change: func(*sshHost) {}, want: signals.Works},
		"a warning before the greeting": {accept: "yes", want: signals.Works, change: func(h *sshHost) {
			sshd := h.sshd("SSH-2.0-x", nil)
			h.setServer(func(conn net.Conn) { says("Deprecated option\r\n")(conn); sshd(conn) })
		}},
		"a crash after the greeting": {change: serves(says("SSH-2.0-x\r\n")), want: signals.Fails, detail: "the key exchange fails"},
		"a wrong signature": {want: signals.Fails, detail: "the key exchange fails",
			change: func(h *sshHost) { h.setServer(h.sshd("SSH-2.0-x", wrongSigner{h.newKey(), h.newKey().PublicKey()})) }},
		"no greeting": {change: serves(says("")), want: signals.Fails, detail: "without a greeting"},
		"a missing library": {accept: "yes", want: signals.Fails, detail: "libwrap.so.0: file too short",
			change: serves(says("sshd: error while loading shared libraries: /lib/libwrap.so.0: file too short\n"))},
		"an idle sshd cannot start": {accept: "no", want: signals.Fails, detail: "when its socket starts it",
			change: func(h *sshHost) { h.setServer(func(net.Conn) { h.set(daemon, startsSSHD+"ActiveState=failed\n") }) }},
		"MaxStartups": {change: serves(says("Exceeded MaxStartups\r\n"))},
		"a penalty":   {change: serves(says("Not allowed at this time\r\n"))},
		"MaxConnections": {accept: "yes", change: func(h *sshHost) {
			h.setServer(func(net.Conn) { h.set(socket, "ActiveState=active\nNRefused=1\n") })
		}},
		"hosts.deny":                   {change: func(h *sshHost) { h.setServer(says("")); h.edit("etc/hosts.deny", "ALL: ALL") }},
		"another program has the port": {change: func(h *sshHost) { h.listen("00000000:8") }, ignored: true},
		"another program shares it":    {change: func(h *sshHost) { h.listen("00000000:7", "0100007F:8") }, ignored: true},
		"the unit runs another program": {ignored: true,
			change: func(h *sshHost) { h.set(daemon, strings.ReplaceAll(running, "sshd", "haproxy")) }},
		"the port is another socket unit's": {accept: "no", ignored: true,
			change: func(h *sshHost) { h.set(socket, "ActiveState=active\nListen=0.0.0.0:1 (Stream)\n") }},
	} {
		t.Run(name, func(t *testing.T) {
			h := newSSHHost(t, c.accept)
			before := h.working()
			c.change(h)
			if got := h.checker().Read(t.Context(), signals.Query{}, before)[0]; got.State != c.want || !strings.Contains(got.Detail, c.detail) {
				t.Errorf("got %q (%s), want %q (%s)", got.State, got.Detail, c.want, c.detail)
			}
			h.mu.Lock()
			defer h.mu.Unlock()
			if connected := len(h.sources) == 2; connected == c.ignored {
				t.Errorf("the connections came from %v", h.sources)
			}
		})
	}
}

func TestOldSSHDRefusesWithoutAWord(t *testing.T) {
	h := newSSHHost(t, "")
	h.setServer(h.sshd("SSH-2.0-OpenSSH_8.0", nil))
	before := h.working()
	h.setServer(says(""))
	if got := h.checker().Read(t.Context(), signals.Query{}, before)[0]; got.State != signals.Unknown {
		t.Errorf("got %+v", got)
	}
}

func TestEditOfTheConfigurationInRotationIsNotTheUpdates(t *testing.T) {
	h := newSSHHost(t, "yes")
	before := h.working()
	h.setServer(says(""))
	h.edit("etc/ssh/sshd_config.d/local.conf", "Mistake yes")
	for inRotation, want := range map[bool]signals.State{false: signals.Fails, true: signals.Unknown} {
		if got := h.checker().Read(t.Context(), signals.Query{InRotation: inRotation}, before)[0]; got.State != want {
			t.Errorf("in rotation: %t: got %+v", inRotation, got)
		}
	}
}

func TestEachConnectionHasItsOwnSourceAndIsCleanedUp(t *testing.T) {
	h := newSSHHost(t, "yes")
	h.checker().Read(t.Context(), signals.Query{}, h.working())
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.sources) != 2 || h.sources[0] == h.sources[1] {
		t.Fatalf("the connections came from %v", h.sources)
	}
	for _, from := range h.sources {
		if !from.IsLoopback() || netip.MustParsePrefix("127.0.0.0/16").Contains(from) {
			t.Errorf("a connection came from %s", from)
		}
		if !slices.Contains(h.commands, "reset-failed -- ssh@*-"+from.String()+":*.service") {
			t.Errorf("the service for %s may stay failed: %q", from, h.commands)
		}
	}
}

func TestOnlyRootsDaemonIsFound(t *testing.T) {
	for name, properties := range map[string]string{
		"a user's sshd":              running + "User=alice\n",
		"a session's forwarded port": startsHandler + "ActiveState=active\nMainPID=50\n",
		"another program":            strings.ReplaceAll(running, "sshd", "sslh"),
	} {
		h := newSSHHost(t, "")
		h.set(daemon, properties)
		if found, err := h.checker().Find(t.Context(), signals.Query{}); len(found) > 0 || err != nil {
			t.Errorf("%s: got %+v, %v", name, found, err)
		}
	}
}
