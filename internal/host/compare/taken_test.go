package compare

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/host/procnet"
)

func TestTaken(t *testing.T) {
	// The port is below the kernel's own range and has no service, so that this machine's sockets do not matter.
	const anywhere, loopback, public = "00000000", "0100007F", "010200C0"
	row := func(address, state string, uid, inode int) string {
		return fmt.Sprintf("0: %s:1F95 00000000:0000 %s 0:0 0:0 0 %d 0 %d\n", address, state, uid, inode)
	}
	listener := func(unit, name, address string) Entry {
		return Entry{Kind: Listener, Unit: unit, Name: name, Address: address}
	}
	shop := listener("shop.service", "tcp:8085", "")
	for name, c := range map[string]struct {
		before Snapshot
		table  string
		want   string
	}{
		"a user listens":            {Snapshot{shop}, row(anywhere, "0A", 1001, 5), "user 1001 has taken its port tcp:8085"},
		"on one address":            {Snapshot{shop}, row(loopback, "0A", 1001, 5), "user 1001 has taken its port tcp:8085"},
		"a user connects from it":   {Snapshot{shop}, row(loopback, "01", 1001, 5), "user 1001 has taken its port tcp:8085"},
		"beside a public address":   {Snapshot{listener("shop.service", "tcp:8085", "192.0.2.1")}, row(loopback, "0A", 1001, 5), ""},
		"beside a loopback address": {Snapshot{listener("shop.service", "tcp:localhost:8085", "")}, row(public, "0A", 1001, 5), ""},
		"a package's new service":   {Snapshot{shop}, row(anywhere, "0A", 112, 5), ""},
		"one with a dynamic user":   {Snapshot{shop}, row(anywhere, "0A", 63000, 5), ""},
		"closed connections":        {Snapshot{shop}, row(anywhere, "06", 0, 0), ""},
		"another service's port":    {Snapshot{listener("till.service", "tcp:8085", "")}, row(anywhere, "0A", 1001, 5), ""},
		"a service that shares it":  {Snapshot{shop, listener("till.service", "tcp:8085", "")}, row(anywhere, "0A", 1001, 9), ""},
		"a service that had none":   {Snapshot{shop}, row(anywhere, "0A", 1001, 9), "user 1001 has taken its port tcp:8085"},
	} {
		h := &Host{Root: t.TempDir()}
		proc := filepath.Join(h.Root, "proc")
		for _, err := range []error{
			os.MkdirAll(proc+"/7/fd", 0o755), os.Mkdir(proc+"/net", 0o755), os.WriteFile(proc+"/net/tcp", []byte(c.table), 0o644),
			os.WriteFile(proc+"/7/cgroup", []byte("0::/system.slice/till.service\n"), 0o644), os.Symlink("socket:[9]", proc+"/7/fd/3"),
		} {
			if err != nil {
				t.Fatal(err)
			}
		}
		if got, err := h.Taken(c.before, "shop.service"); got != c.want || err != nil {
			t.Errorf("%s: got %q, %v, want %q", name, got, err, c.want)
		}
	}
}

func TestAHolderIsKnownByItsInode(t *testing.T) {
	first := []procnet.Socket{{State: procnet.Listening, UID: 1001, Inode: "5"}}
	for name, c := range map[string]struct {
		second procnet.Socket
		want   bool
	}{
		"its queue has grown": {procnet.Socket{State: procnet.Listening, UID: 1001, Inode: "5", Received: 3}, true},
		"another socket":      {procnet.Socket{State: procnet.Listening, UID: 1001, Inode: "6"}, false},
	} {
		if _, found := outsiderIn(first, []procnet.Socket{c.second}, nil, false); found != c.want {
			t.Errorf("%s: found is %t", name, found)
		}
	}
}

func TestAPortThatIsOnlyBoundIsTaken(t *testing.T) {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err == nil {
		err = unix.Bind(fd, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}})
	}
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Close(fd) }()
	at, err := unix.Getsockname(fd)
	if err != nil {
		t.Fatal(err)
	}
	f, name := newFakeUnits(t), fmt.Sprint("tcp:localhost:", at.(*unix.SockaddrInet4).Port)
	for service, want := range map[string]string{"down.service": "a socket that does not listen has taken its port " + name, "shop.service": ""} {
		if got, err := f.Taken(Snapshot{{Kind: Listener, Unit: service, Name: name}}, service); got != want || err != nil {
			t.Errorf("%s: got %q, %v, want %q", service, got, err, want)
		}
	}
}
