package drain_test

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/base/porttest"
	"github.com/afloat-project/afloat/internal/host/drain"
	"github.com/afloat-project/afloat/internal/host/drain/draintest"
)

// proxy is a real HAProxy in TCP mode that can be reloaded. Its frontend and backend have the same name.
type proxy struct {
	draintest.Balancer
	t       *testing.T
	flags   []string
	current *exec.Cmd
	service net.Listener
}

const proxyConfig = `global
    stats socket unix@DIR/admin.sock level admin
    %s
defaults
    mode tcp
    timeout connect 1m
    timeout client 10m
    timeout server 10m
frontend web
    bind unix@DIR/front.sock
    default_backend web
backend web
    %s
`

const oneServer = "server a unix@DIR/a.sock"

// startProxy starts HAProxy. DIR in the arguments stands for its directory.
func startProxy(t *testing.T, global, backend string, flags ...string) *proxy {
	t.Helper()
	dir, err := os.MkdirTemp("", "drain") // t.TempDir is too long for the path of a socket
	must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	p := &proxy{Balancer: draintest.Balancer{Dir: dir}, t: t}
	for _, flag := range append(flags, "-db", "-f", "DIR/haproxy.cfg") {
		p.flags = append(p.flags, p.expand(flag))
	}
	must(t, os.WriteFile(p.expand("DIR/haproxy.cfg"), []byte(p.expand(fmt.Sprintf(proxyConfig, global, backend))), 0o600))
	p.service, err = net.Listen("unix", p.expand("DIR/a.sock"))
	must(t, err)
	t.Cleanup(func() { p.service.Close() })
	p.run()
	polltest.Until(t, "HAProxy answers", func() bool { return p.worker() != "" })
	return p
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (p *proxy) expand(s string) string { return strings.ReplaceAll(s, "DIR", p.Dir) }

func (p *proxy) run(more ...string) {
	if testing.Short() {
		p.t.Skip("needs haproxy")
	}
	cmd := exec.Command("haproxy", append(p.flags, more...)...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	must(p.t, cmd.Start())
	p.t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		_ = cmd.Wait()
	})
	p.current = cmd
}

// worker returns the "Pid:" line of the process that answers on the stats socket, or "".
func (p *proxy) worker() string {
	conn, err := net.Dial("unix", p.Socket())
	if err != nil {
		return ""
	}
	defer conn.Close()
	_, _ = io.WriteString(conn, "show info\n")
	info, _ := io.ReadAll(conn)
	return regexp.MustCompile(`(?m)^Pid: \d+`).FindString(string(info))
}

func (p *proxy) reload() {
	before := p.worker()
	if p.flags[0] == "-W" {
		polltest.Until(p.t, "the master handles signals", p.listensToReload)
		must(p.t, p.current.Process.Signal(syscall.SIGUSR2))
	} else {
		p.run("-sf", strconv.Itoa(p.current.Process.Pid))
	}
	inARow := 0 // both workers accept for a moment
	polltest.Until(p.t, "only a new worker answers", func() bool {
		if inARow++; p.worker() == before || p.worker() == "" {
			inARow = 0
		}
		return inARow >= 20
	})
}

// listensToReload reports whether the master has finished starting. Until then it ignores SIGUSR2.
func (p *proxy) listensToReload() bool {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.current.Process.Pid))
	must(p.t, err)
	caught, err := strconv.ParseUint(regexp.MustCompile(`SigCgt:\s*(\w+)`).FindStringSubmatch(string(status))[1], 16, 64)
	must(p.t, err)
	return caught&(1<<(syscall.SIGUSR2-1)) != 0
}

// session opens a session through HAProxy, and returns the client's end and a function that closes both.
func (p *proxy) session() (net.Conn, func()) {
	client, err := net.Dial("unix", filepath.Join(p.Dir, "front.sock"))
	must(p.t, err)
	server, err := p.service.Accept()
	must(p.t, err)
	end := func() {
		client.Close()
		server.Close()
	}
	p.t.Cleanup(end)
	return client, end
}

func (p *proxy) rotation(socket, more string) *drain.Rotation {
	return drain.New(configure(p.t, p.expand(`{"haproxy": [{"socket": `+socket+`, "servers": ["web/a"]}]`+more+`}`)), p.t.TempDir())
}

const adminSocket = `"DIR/admin.sock"`

// stays checks that the host does not leave, for the reason that is wanted.
func stays(t *testing.T, r *drain.Rotation, want string) {
	t.Helper()
	polltest.Until(t, "Leave says "+want, func() bool {
		err := r.Leave(t.Context())
		if err == nil {
			t.Fatalf("the host has left, want: %s", want)
		}
		return strings.Contains(err.Error(), want)
	})
	if is, _, _ := r.Where(t.Context()); is {
		t.Fatal("the host counts as out of rotation")
	}
}

var reloads = []struct {
	name, socket string
	flags        []string
	want         string
}{
	{"master CLI found", adminSocket, []string{"-W", "-S", "DIR/master.sock"}, "still has 1 session in HAProxy's old workers"},
	{"master CLI configured", adminSocket + `, "master": "unix@DIR/master.sock"`, []string{"-W", "-S", "DIR/master.sock"}, "still has 1 session in HAProxy's old workers"},
	{"no master CLI", adminSocket, []string{"-W"}, "cannot be seen without its master CLI"},
	{"no master", adminSocket, nil, "cannot be seen without its master CLI"},
}

func TestSessionOutlivesReloads(t *testing.T) {
	for _, tc := range reloads {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			p := startProxy(t, "", oneServer, tc.flags...)
			_, end := p.session()
			p.reload()
			p.reload() // the session is not in the previous worker either
			r := p.rotation(tc.socket, "")

			p.Command(t, "set server web/a state maint")
			if is, by, err := r.Where(t.Context()); is {
				t.Errorf("out by %q (%v), although an old worker has a session", by, err)
			}
			p.Command(t, "set server web/a state ready")

			stays(t, r, tc.want)
			end()
			out(t, r)
			in(t, r)
		})
	}
}

func TestSessionLimitAppliesToOldWorkers(t *testing.T) {
	for _, tc := range reloads {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			p := startProxy(t, "", oneServer, tc.flags...)
			client, _ := p.session()
			p.reload()
			out(t, p.rotation(tc.socket, `, "session_limit": "1s"`))
			if strings.HasPrefix(tc.name, "master CLI") {
				must(t, client.SetReadDeadline(time.Now().Add(time.Minute)))
				if _, err := client.Read(make([]byte, 1)); err == nil || os.IsTimeout(err) {
					t.Errorf("the session was not ended: %v", err)
				}
			}
		})
	}
}

// An old worker that serves only other hosts, or another HAProxy's, does not keep this host.
func TestUnrelatedOldWorkers(t *testing.T) {
	other := startProxy(t, "", oneServer)
	other.session()
	other.reload()
	alone := startProxy(t, "", oneServer)
	alone.reload()
	out(t, alone.rotation(adminSocket, ""))

	p := startProxy(t, "", "server a unix@DIR/nowhere.sock weight 0\n    server b unix@DIR/a.sock", "-W", "-S", "DIR/master.sock")
	p.session()
	p.reload()
	out(t, p.rotation(adminSocket, ""))
}

func TestWrongMaster(t *testing.T) {
	p, other := startProxy(t, "", oneServer), startProxy(t, "", oneServer, "-W", "-S", "DIR/master.sock")
	stays(t, p.rotation(adminSocket+`, "master": "DIR/none.sock"`, ""), "master CLI "+p.Dir+"/none.sock: dial unix")
	stays(t, p.rotation(adminSocket+`, "master": "`+other.Dir+`/master.sock"`, ""), "the master does not list worker")
}

func TestProxyNames(t *testing.T) {
	// The backend "web" has the id 3, which is also the name of another.
	p := startProxy(t, "", oneServer+"\nbackend 3\n    server a unix@DIR/nowhere.sock")
	_, end := p.session()
	r := p.rotation(adminSocket, "")
	stays(t, r, "still has 1 session")
	end()
	out(t, r)

	twice := startProxy(t, "", oneServer+" id 1\n    "+oneServer+" id 2")
	stays(t, twice.rotation(adminSocket, ""), "several servers with this name")
}

// A server keeps the flags "disabled in the configuration" and "name set at run time" while it serves.
func TestFlagsThatKeepNoWorkAway(t *testing.T) {
	p := startProxy(t, "", oneServer+" disabled")
	r := p.rotation(adminSocket, "")
	if is, by, err := r.Where(t.Context()); !is || !strings.HasSuffix(by, "is in maintenance") {
		t.Errorf("a disabled server: out %v by %q, %v", is, by, err)
	}
	p.Command(t, "set server web/a state ready")
	_, end := p.session()
	end()
	polltest.Until(t, "the session has ended", func() bool {
		traffic, err := drain.Server{Socket: p.Socket(), Backend: "web", Name: "a"}.Traffic(t.Context())
		if err != nil || traffic.Off != "" {
			t.Fatalf("a server that serves: %+v, %v", traffic, err)
		}
		return traffic.Sessions == 0
	})
	if is, by, err := r.Where(t.Context()); is || err != nil {
		t.Errorf("a server that serves: out %v by %q, %v", is, by, err)
	}
	out(t, r)
	if got := p.Command(t, "show servers state web"); !strings.Contains(got, " a - 2 12 ") {
		t.Errorf("not drained: %s", got)
	}
	in(t, r)
	p.session()
}

// Each address is given to HAProxy and to afloat in the same words.
func TestSocketPrefixes(t *testing.T) {
	for _, form := range []string{
		"127.0.0.1:PORT", "ipv4@127.0.0.1:PORT", "ip@127.0.0.1:PORT", "tcp@127.0.0.1:PORT", "tcp4@127.0.0.1:PORT", "stream+ipv4@127.0.0.1:PORT",
		"::1:PORT", "ipv6@::1:PORT", "ipv6@[::1]:PORT", "tcp6@::1:PORT",
		"unix@DIR/more.sock", "uxst@DIR/more.sock", "stream+unix@DIR/more.sock", "abns@afloat-test-" + strconv.Itoa(os.Getpid()),
	} {
		t.Run(form, func(t *testing.T) {
			socket := strings.Replace(form, "PORT", porttest.Port(t), 1)
			p := startProxy(t, "stats socket "+socket+" level admin", oneServer)
			out(t, p.rotation(strconv.Quote(socket), ""))
		})
	}
}

func TestLookFollowsNewIDs(t *testing.T) {
	p := startProxy(t, "", oneServer)
	a := drain.Server{Socket: p.Socket(), Backend: "web", Name: "a"}
	for _, next := range []string{
		"backend web\n server b unix@DIR/a.sock\n server a unix@DIR/a.sock",                              // another server has its id
		"backend other\n server b unix@DIR/a.sock\n server a unix@DIR/a.sock\nbackend web\n" + oneServer, // and another backend has both ids
	} {
		if _, err := a.Traffic(t.Context()); err != nil {
			t.Fatal(err)
		}
		config, _, _ := strings.Cut(fmt.Sprintf(proxyConfig, "", ""), "\nbackend web")
		must(t, os.WriteFile(p.expand("DIR/haproxy.cfg"), []byte(p.expand(config+"\n"+next+"\n")), 0o600))
		p.reload()
		if strings.Contains(next, "web\n server b") {
			p.Command(t, "set server web/b state maint")
		}
		_, end := p.session()
		if traffic, err := a.Traffic(t.Context()); err != nil || traffic.Sessions != 1 {
			t.Errorf("after a reload with %q: got %+v, %v, want 1 session", next, traffic, err)
		}
		end()
	}
}
