package probe

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"testing"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/base/porttest"
	"github.com/afloat-project/afloat/internal/host/compare"
	systemd "github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/peers"
)

// servingHost has a made-up /proc.
type servingHost struct {
	*Host
	t       *testing.T
	sockets string
	lastPID int
}

const anyAddress, loopbackAddress = "00000000", "0100007F"

func newServingHost(t *testing.T) *servingHost {
	h := &servingHost{Host: &Host{Root: t.TempDir()}, t: t, sockets: "heading\n"}
	h.start("/init.scope", "/usr/lib/systemd/systemd", h.listen(anyAddress, 9090))
	h.file("etc/nginx/nginx.conf", "include conf.d/*.conf;\nhttp {}\n")
	h.file("etc/nginx/conf.d/README", "stream {}")
	h.start("/system.slice/nginx.service", "/usr/sbin/nginx (deleted)", h.listen(anyAddress, 80), h.listen(anyAddress, 443))
	h.start("/system.slice/shop@1.service", "/usr/bin/python3.11", h.listen(loopbackAddress, 8080))
	h.start("/system.slice/docker.service", "/usr/bin/dockerd")
	return h
}

func (h *servingHost) file(name, text string) { write(h.t, filepath.Join(h.Root, name), text, 0o644) }

func (h *servingHost) link(name, target string) {
	path := filepath.Join(h.Root, name)
	_ = os.Remove(path) // it may not exist
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		h.t.Fatal(err)
	}
	if err := os.Symlink(target, path); err != nil {
		h.t.Fatal(err)
	}
}

// listen returns the inode of a new socket.
func (h *servingHost) listen(address string, port int) int {
	h.sockets += fmt.Sprintf("0: %s:%04X 00000000:0000 0A 0:0 00:0 0 0 0 %d 1\n", address, port, port)
	h.file("proc/net/tcp", h.sockets)
	return port
}

// start returns the directory of a new process.
func (h *servingHost) start(cgroup, program string, sockets ...int) string {
	h.lastPID++
	dir := fmt.Sprint("proc/", h.lastPID)
	h.file(dir+"/cgroup", "0::"+cgroup+"\n")
	h.file(dir+"/status", fmt.Sprintf("Uid:\t%d\n", os.Geteuid()))
	h.link(dir+"/exe", program)
	h.link(dir+"/ns/pid", "pid:[1]")
	for i, inode := range sockets {
		h.link(fmt.Sprint(dir, "/fd/", i), fmt.Sprintf("socket:[%d]", inode))
	}
	return dir
}

func (h *servingHost) serving() *peers.Serving {
	s, err := h.Serving()
	if err != nil {
		h.t.Fatal(err)
	}
	return s
}

func TestServingNamesEachListener(t *testing.T) {
	h := newServingHost(t)
	h.listen(anyAddress, 2049)
	h.start("/user.slice/user-1000.slice/user@1000.service/app.slice/postfix.service", "/home/a/my bot", h.listen(anyAddress, 7000))
	want := []peers.Listener{{Program: "my?bot"}, {Program: "tcp:2049"}, {Program: "nginx", Service: "nginx"}, {Program: "python3.11", Service: "shop", Loopback: true}}
	if got := h.serving(); !got.Equal(&peers.Serving{Listeners: want}) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestServingShowsWhatMayBeAQuorum(t *testing.T) {
	const guest = "a container or guest"
	for name, tt := range map[string]struct {
		change func(*servingHost)
		want   peers.Quorum
	}{
		"a web server and an idle runtime": {func(*servingHost) {}, peers.NoQuorum},
		"a listener in a session": {func(h *servingHost) {
			h.start("/user.slice/user-0.slice/session-1.scope", "/usr/bin/etcd", h.listen(anyAddress, 2380))
		}, "tcp:2380"},
		"a container": {func(h *servingHost) {
			h.link(h.start("/system.slice/docker-12.scope", "/app")+"/ns/pid", "pid:[2]")
		}, guest},
		"a virtual machine":  {func(h *servingHost) { h.start("/machine.slice/a.scope", "/usr/bin/qemu-system-x86_64") }, guest},
		"a stream block":     {func(h *servingHost) { h.file("etc/nginx/conf.d/a.conf", "stream {}") }, "shop"},
		"a tunnel":           {func(h *servingHost) { h.start("/system.slice/out.service", "/usr/bin/autossh") }, "shop"},
		"a redirecting rule": {func(h *servingHost) { h.file("proc/sys/net/ipv4/conf/eth0/route_localnet", "1\n") }, "shop"},
		"another user's nginx": {func(h *servingHost) {
			h.file(h.start("/system.slice/blog.service", "/usr/sbin/nginx")+"/status", fmt.Sprintf("Uid:\t%d\n", os.Geteuid()+1))
		}, "shop"},
		"a file that others can write": {func(h *servingHost) {
			if err := os.Chmod(filepath.Join(h.Root, "etc/nginx/nginx.conf"), 0o666); err != nil {
				h.t.Fatal(err)
			}
		}, "shop"},
		"too many listeners": {func(h *servingHost) {
			for i := range peers.MaxListeners {
				h.listen(loopbackAddress, 10000+i)
			}
		}, "an unlisted service"},
	} {
		h := newServingHost(t)
		tt.change(h)
		if got := h.serving(); got.Quorum() != tt.want {
			t.Errorf("%s: got %q, want %q: %+v", name, got.Quorum(), tt.want, got)
		}
	}
}

func TestServingOfRealProxies(t *testing.T) {
	if testing.Short() {
		t.Skip("runs nginx and HAProxy")
	}
	const nginx = "daemon off; pid %[2]s/pid; error_log stderr; events {} http { access_log off; server { listen %[1]s; } }\n"
	const haproxy = "# %[2]s\ndefaults\n\tmode http\nfrontend web\n\tbind %[1]s\n"
	for _, tt := range []struct{ program, option, config, forward string }{
		{"/usr/sbin/nginx", "-c", nginx, "stream {}\n"},
		{"/usr/sbin/haproxy", "-f", haproxy, "listen db\n\tmode tcp\n"},
	} {
		t.Run(filepath.Base(tt.program), func(t *testing.T) {
			if _, err := os.Stat(tt.program); err != nil || os.Geteuid() != 0 {
				t.Skip("needs root and ", tt.program)
			}
			address, dir := porttest.Addr(t), t.TempDir()
			file, config := filepath.Join(dir, "config"), fmt.Sprintf(tt.config, address, dir)
			write(t, file, config, 0o644)
			cmd := exec.Command(tt.program, tt.option, file)
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			defer func() {
				_ = cmd.Process.Signal(syscall.SIGTERM) // it may have failed already
				_ = cmd.Wait()
			}()
			h, name := &Host{Root: "/"}, filepath.Base(tt.program)
			processes := map[string][]systemd.Process{"proxy.service": {{PID: cmd.Process.Pid, Program: tt.program, Dir: "/proc/" + strconv.Itoa(cmd.Process.Pid)}}}
			polltest.Until(t, "the listener is found", func() bool {
				ports, err := (&compare.Host{Root: "/"}).Ports()
				return err == nil && slices.Contains(listenersOf(ports, processes), peers.Listener{Program: name, Service: "proxy", Loopback: true})
			})
			if h.runsForwarder(processes) {
				t.Error("HTTP counts as plain TCP")
			}
			write(t, file, config+tt.forward, 0o644)
			if !h.runsForwarder(processes) {
				t.Error("plain TCP is missed")
			}
		})
	}
}
