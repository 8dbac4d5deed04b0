// Package draintest puts a real HAProxy in front of services, for tests of what takes
// hosts out of rotation.
package draintest

import (
	"encoding/csv"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/polltest"
)

// Balancer is a real HAProxy in front of services on unix sockets.
type Balancer struct {
	Dir string // for sockets
	URL string // where the services answer
}

// Socket is where it takes commands.
func (b *Balancer) Socket() string { return filepath.Join(b.Dir, "admin.sock") }

// Start starts HAProxy with these lines as its backend "web", in which DIR is the folder
// of the services. It never tries a request twice.
func Start(t *testing.T, backend string) *Balancer {
	t.Helper()
	program, err := exec.LookPath("haproxy")
	if testing.Short() || err != nil {
		t.Skip("needs haproxy: make setup installs it")
	}
	dir, err := os.MkdirTemp("", "drain") // t.TempDir is too long for the path of a socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	b := &Balancer{Dir: dir}
	port, address := listen(t)
	defer port.Close()
	b.URL = "http://" + address + "/"
	config := fmt.Sprintf(`global
    stats socket unix@%s mode 600 level admin
defaults
    mode http
    retries 0
    no option redispatch
    timeout connect 2s
    timeout client 20s
    timeout server 20s
frontend service
    bind fd@3
    default_backend web
backend web
    balance roundrobin
%s`, b.Socket(), strings.ReplaceAll(backend, "DIR", dir))
	path := filepath.Join(dir, "haproxy.cfg")
	if err := os.WriteFile(path, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	cmd := exec.Command(program, "-db", "-f", path)
	cmd.ExtraFiles, cmd.Stdout, cmd.Stderr = []*os.File{port}, &log, &log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Signal(unix.SIGTERM)
		_ = cmd.Wait()
		if t.Failed() {
			t.Log(log.String())
		}
	})
	polltest.Until(t, "HAProxy takes commands", func() bool {
		conn, err := net.Dial("unix", b.Socket())
		if err == nil {
			conn.Close()
		}
		return err == nil
	})
	return b
}

// listen opens a port that another program takes over.
func listen(t *testing.T) (port *os.File, address string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if port, err = l.(*net.TCPListener).File(); err != nil {
		t.Fatal(err)
	}
	return port, l.Addr().String()
}

// Command sends one line to HAProxy and returns the answer.
func (b *Balancer) Command(t *testing.T, line string) string {
	t.Helper()
	conn, err := net.Dial("unix", b.Socket())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, line+"\n"); err != nil {
		t.Fatal(err)
	}
	answer, err := io.ReadAll(conn)
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(answer))
}

// Stat is one column of a server's statistics.
func (b *Balancer) Stat(t *testing.T, server, column string) string {
	t.Helper()
	rows, err := csv.NewReader(strings.NewReader(strings.TrimPrefix(b.Command(t, "show stat web 4 -1"), "# "))).ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range rows[1:] {
		for i, name := range rows[0] {
			if name == column && row[1] == server {
				return row[i]
			}
		}
	}
	t.Fatalf("HAProxy shows no %s of %s", column, server)
	return ""
}

// Standing is what HAProxy keeps of a server that somebody may have changed.
func (b *Balancer) Standing(t *testing.T) string {
	t.Helper()
	var out []string
	for line := range strings.Lines(b.Command(t, "show servers state web")) {
		if cells := strings.Fields(line); len(cells) > 8 && cells[0] != "#" {
			out = append(out, fmt.Sprintf("%s: admin %s, weight %s", cells[3], cells[6], cells[7]))
		}
	}
	return strings.Join(out, "\n")
}

// Service is a workload on a unix socket that HAProxy knows as a server.
type Service struct {
	path   string
	server *http.Server
}

// Serve starts a service under a name until the test ends.
func (b *Balancer) Serve(t *testing.T, name string, handler http.Handler) *Service {
	t.Helper()
	s := &Service{path: filepath.Join(b.Dir, name)}
	s.Start(t, handler)
	t.Cleanup(s.Die)
	return s
}

// Start starts it again after Die.
func (s *Service) Start(t *testing.T, handler http.Handler) {
	t.Helper()
	l, err := net.Listen("unix", s.path)
	if err != nil {
		t.Error(err) // not Fatal: a host that boots may call it from anywhere
		return
	}
	s.server = &http.Server{Handler: handler, ReadHeaderTimeout: time.Minute}
	go func() { _ = s.server.Serve(l) }()
}

// Die breaks what is under way, as a host does that goes down.
func (s *Service) Die() { _ = s.server.Close() }

// Answer is what a healthy service does.
func Answer(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "ok\n") }
