package power

import (
	"bytes"
	"context"
	"encoding/json"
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

	"github.com/afloat-project/afloat/api"
)

// Server is an afloat server whose state directory is on a Disk.
type Server struct {
	disk    *Disk
	process *exec.Cmd
	state   string        // the state directory as others see it
	ended   chan struct{} // closed when the process has
	idle    chan error    // gets one when nobody uses the disk any more
	said    bytes.Buffer  // read it when the process has ended
	web     *http.Client
}

// insert mounts a disk where only the server sees it, so that nothing is left of it
// when the server or this test ends, however that comes about.
const insert = `
dir=$1; shift
mount -i -t fuse -o fd=3,rootmode=100600,user_id=0,group_id=0 power "$dir/disk"
exec 3<&-
mount -o loop "$dir/disk" "$dir/state"
exec "$@"`

// start runs a server on a disk, and does not wait until it answers.
func start(t *testing.T, program string, disk *Disk, flags ...string) *Server {
	t.Helper()
	dir := t.TempDir()
	check(t, os.WriteFile(filepath.Join(dir, "disk"), nil, 0o600))
	check(t, os.Mkdir(filepath.Join(dir, "state"), 0o700))
	fd, err := unix.Open("/dev/fuse", unix.O_RDWR|unix.O_CLOEXEC, 0) // not by os: one cannot wait for it before it is mounted
	check(t, err)
	device := os.NewFile(uintptr(fd), "/dev/fuse")
	socket := filepath.Join(dir, "s")
	s := &Server{disk: disk, ended: make(chan struct{}), idle: make(chan error, 1), web: overSocket(socket)}
	s.process = exec.Command("unshare", append([]string{"--mount", "sh", "-ec", insert, "sh", dir, program, "server",
		"--state", filepath.Join(dir, "state"), "--socket", socket, "--advertise", "127.0.0.1"}, flags...)...)
	s.process.ExtraFiles = []*os.File{device}
	s.process.Stdout, s.process.Stderr = &s.said, &s.said
	check(t, s.process.Start())
	s.state = fmt.Sprintf("/proc/%d/root%s/state", s.process.Process.Pid, dir)
	go func() { s.idle <- disk.serve(device, s.ended) }()
	go func() { _ = s.process.Wait(); close(s.ended) }() // it is killed
	t.Cleanup(func() { s.kill(t) })
	return s
}

// off ends the server at once, and says what its disk had been told by then: the
// system goes on without it, and writes what it still has.
func (s *Server) off(t *testing.T) int {
	t.Helper()
	pid := s.process.Process.Pid
	check(t, unix.Kill(pid, unix.SIGSTOP))
	check(t, unix.Waitid(unix.P_PID, pid, nil, unix.WSTOPPED, nil))
	told := s.disk.told()
	s.kill(t)
	return told
}

// kill ends the server, and waits until its disk is free.
func (s *Server) kill(t *testing.T) {
	t.Helper()
	_ = s.process.Process.Kill() // it may have ended already
	<-s.ended
	if err, first := <-s.idle; first {
		close(s.idle)
		check(t, err)
	}
}

// runs waits until the server answers and decides. Otherwise it says why not.
func (s *Server) runs(limit time.Duration) error {
	deadline := time.After(limit)
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		var status api.Status
		err := s.get(api.PathStatus, &status)
		if err == nil && status.Held == "" && len(status.HTTPS) > 0 {
			return nil
		}
		select {
		case <-tick.C:
		case <-s.ended:
			return fmt.Errorf("the server has ended: %s", tail(s.said.String()))
		case <-deadline:
			return fmt.Errorf("no server after %s: %v %s", limit, err, status.Held)
		}
	}
}

// tail is the end of what a server said.
func tail(said string) string {
	lines := strings.Split(strings.TrimSpace(said), "\n")
	return strings.Join(lines[max(0, len(lines)-5):], "\n")
}

func overSocket(path string) *http.Client {
	return &http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			var d net.Dialer
			return d.DialContext(ctx, "unix", path)
		}}}
}

// get and post are what the command line does.
func (s *Server) get(path string, out any) error { return s.call(http.MethodGet, path, nil, out) }

func (s *Server) post(path string, in, out any) error {
	data, err := json.Marshal(in)
	if err != nil {
		return err
	}
	return s.call(http.MethodPost, path, data, out)
}

func (s *Server) call(method, path string, body []byte, out any) error {
	req, err := http.NewRequest(method, "http://afloat"+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	resp, err := s.web.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	if err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, strings.TrimSpace(string(data)))
	}
	if out == nil {
		return nil
	}
	return json.Unmarshal(data, out)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
