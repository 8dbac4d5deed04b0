package lab

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/lab/guestwire"
)

//go:embed container.sh
var containerScript string

// container is a Debian host in systemd-nspawn, on this machine's kernel. slirp4netns gives it the
// addresses and forwarded ports of a QEMU guest, so the rest of the lab treats both alike.
type container struct{ machine }

const (
	containerRoot = "root"
	// containerLimit bounds the setup of a container's network, and the end of its processes.
	containerLimit = time.Minute
)

// ErrSharedKernel is the error of a fault that needs a kernel of the host's own.
var ErrSharedKernel = errors.New("a container has no kernel of its own")

// Container reports whether the host is a container.
func (h *Host) Container() bool { return h.vm.container }

// CheckContainers returns an error if this process cannot run container hosts.
func CheckContainers() error {
	if os.Geteuid() != 0 {
		return errors.New("container hosts require root")
	}
	return checkPrograms("systemd-nspawn", "slirp4netns", "ip", "unshare", "haproxy")
}

// prepare copies the image once, and the lab's own programs each time.
func (c container) prepare(ctx context.Context, cfg Config) error {
	root := filepath.Join(c.dir, containerRoot)
	if !c.has(containerRoot) {
		// The root has setuid programs that lack security updates, so other users must not reach it.
		partial := root + ".partial"
		if err := errors.Join(os.Chmod(c.dir, 0o700), os.RemoveAll(partial)); err != nil {
			return err
		}
		if out, err := exec.CommandContext(ctx, "cp", "--archive", "--reflink=auto", c.image, partial).CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, strings.TrimSpace(string(out)))
		}
		if err := os.Rename(partial, root); err != nil {
			return err
		}
	}
	for name, from := range cfg.labFiles() {
		to := filepath.Join(root, "lab", name)
		if err := errors.Join(removeIfThere(to), copyFile(to, from)); err != nil {
			return err
		}
	}
	return nil
}

func (c container) process() process { return process{program: "unshare", marker: c.mark} }

func (c container) start() error {
	if c.process().pid() != 0 {
		return nil
	}
	if err := CheckContainers(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), containerLimit)
	defer cancel()
	// A container that shut itself down has left its cgroup.
	if err := c.removeCgroup(ctx); err != nil {
		return err
	}
	for _, stale := range []string{"eth0.sock", "eth1.sock", cutMark} {
		if err := removeIfThere(filepath.Join(c.dir, stale)); err != nil {
			return fmt.Errorf("clear host directory: %w", err)
		}
	}
	err := startDetached(c.dir, filepath.Join(c.dir, consoleLog),
		"unshare", "--pid", "--mount-proc", "--kill-child", "bash", "-c", containerScript, "container.sh", c.host, c.mark)
	if err != nil {
		return err
	}
	ports := map[int]int{guestwire.WorkloadPort: c.workload}
	maps.Copy(ports, c.open)
	err = c.forward(ctx, "eth1.sock", "10.0.3.15", guestwire.ControlPort, c.control)
	for inside, outside := range ports {
		if err == nil {
			err = c.forward(ctx, "eth0.sock", "10.0.2.15", inside, outside)
		}
	}
	if err != nil {
		return errors.Join(fmt.Errorf("%w\n%s", err, lastLines(filepath.Join(c.dir, consoleLog))), c.powerOff(context.Background()))
	}
	return nil
}

// forward has the slirp4netns behind socket forward a port of 127.0.0.1 to the container.
func (c container) forward(ctx context.Context, socket, address string, inside, outside int) error {
	request := fmt.Sprintf(`{"execute": "add_hostfwd", "arguments": {"proto": "tcp", "host_addr": "127.0.0.1", "host_port": %d, "guest_addr": %q, "guest_port": %d}}`,
		outside, address, inside)
	for range wait.Poll(ctx, 50*time.Millisecond) {
		conn, err := dialIn(ctx, c.dir, socket)
		if err != nil && c.process().pid() == 0 {
			return errors.New("the container exited")
		}
		if err != nil {
			continue
		}
		var reply struct{ Error *struct{ Desc string } }
		if err = conn.SetDeadline(time.Now().Add(containerLimit)); err == nil {
			_, err = io.WriteString(conn, request)
		}
		if err == nil {
			err = json.NewDecoder(conn).Decode(&reply)
		}
		if err == nil && reply.Error != nil {
			err = errors.New(reply.Error.Desc)
		}
		if err = errors.Join(err, conn.Close()); err != nil {
			return fmt.Errorf("forward port %d: %w", outside, err)
		}
		return nil
	}
	return fmt.Errorf("wait for slirp4netns: %w", context.Cause(ctx))
}

// powerOff kills all processes of the container. Unlike a power cut, it loses no unsynced writes.
func (c container) powerOff(ctx context.Context) error {
	if err := c.process().stop(ctx, unix.SIGKILL, 0); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, containerLimit)
	defer cancel()
	return c.removeCgroup(ctx)
}

// removeCgroup waits until the container's processes have ended, and removes their cgroups.
func (c container) removeCgroup(ctx context.Context) (err error) {
	for range wait.Poll(ctx, 20*time.Millisecond) {
		// The second is where a machine with both versions of cgroups mounts version 2.
		err = errors.Join(removeDirs("/sys/fs/cgroup/"+c.mark), removeDirs("/sys/fs/cgroup/unified/"+c.mark))
		if !errors.Is(err, unix.EBUSY) {
			return err
		}
	}
	return errors.Join(context.Cause(ctx), err)
}

// removeDirs removes a tree of cgroups, whose files cannot be removed one by one.
func removeDirs(top string) error {
	var dirs []string
	err := filepath.WalkDir(top, func(path string, entry fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err == nil && entry.IsDir() {
			dirs = append(dirs, path)
		}
		return err
	})
	for _, dir := range slices.Backward(dirs) {
		err = errors.Join(err, removeIfThere(dir))
	}
	return err
}

func (c container) reset(ctx context.Context) error {
	if err := c.powerOff(ctx); err != nil {
		return err
	}
	return c.start()
}

func (c container) setLink(ctx context.Context, up bool) error {
	state := "down"
	if up {
		state = "up"
	}
	_, err := (&Host{Name: c.host, vm: c.machine}).Run(ctx, "ip", "link", "set", "eth0", state)
	return err
}
