package procnet

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// Listeners returns the listening TCP sockets of the host below root.
//
// It prefers sock_diag(7). Reading /proc/net/tcp makes the kernel search its whole table of connections for one
// more row, which takes milliseconds on a large machine even if that table is empty.
func Listeners(root string) (all []Socket, err error) {
	if root == "/" && diagLoadsNothing() {
		if all, err := askFor(Listening, func(Socket) bool { return true }); err == nil { // the kernel may lack it
			return all, nil
		}
	}
	err = Each(root, "tcp", func(s Socket) bool {
		if s.State == Listening {
			all = append(all, s)
		}
		return s.State == Listening
	})
	return all, err
}

// Connections returns some of the established TCP sockets of the host below root. It prefers sock_diag too.
func Connections(root string, keep func(Socket) bool) (all []Socket, err error) {
	if root == "/" && diagLoadsNothing() {
		if all, err := askFor(Established, keep); err == nil {
			return all, nil
		}
	}
	err = Each(root, "tcp", func(s Socket) bool {
		if s.State == Established && keep(s) {
			all = append(all, s)
		}
		return true
	})
	return all, err
}

// diagLoadsNothing reports whether a request would not make the kernel load tcp_diag, whose CVEs would then count for the host.
func diagLoadsNothing() bool {
	_, errModule := os.Stat("/sys/module/tcp_diag")
	_, errModules := os.Stat("/proc/modules")
	loaded, hasNoModules := errModule == nil, errors.Is(errModules, fs.ErrNotExist)
	return loaded || hasNoModules
}

// askFor returns some of the TCP sockets in one state.
func askFor(state State, keep func(Socket) bool) (all []Socket, err error) {
	const requestSize, statesAt = 56, 4                  // struct inet_diag_req_v2
	number, _ := strconv.ParseUint(string(state), 16, 8) // it is one of the constants
	for _, family := range []byte{unix.AF_INET, unix.AF_INET6} {
		request := make([]byte, requestSize)
		request[0], request[1] = family, unix.IPPROTO_TCP
		binary.NativeEndian.PutUint32(request[statesAt:], 1<<number)
		err := Dump(unix.NETLINK_SOCK_DIAG, unix.SOCK_DIAG_BY_FAMILY, request, func(answer []byte) {
			if s, whole := socketOf(answer, state); whole && keep(s) {
				all = append(all, s)
			}
		})
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// socketOf reads a struct inet_diag_msg.
func socketOf(answer []byte, state State) (s Socket, whole bool) {
	const size, portsAt, localAt, remoteAt, queueAt, userAt, inodeAt = 72, 4, 8, 24, 56, 64, 68
	if len(answer) < size {
		return s, false
	}
	endpoint := func(addressAt, portAt int) netip.AddrPort {
		address := netip.AddrFrom16([16]byte(answer[addressAt:])).Unmap()
		if answer[0] == unix.AF_INET {
			address = netip.AddrFrom4([4]byte(answer[addressAt:]))
		}
		return netip.AddrPortFrom(address, binary.BigEndian.Uint16(answer[portAt:]))
	}
	number := func(at int) uint32 { return binary.NativeEndian.Uint32(answer[at:]) }
	return Socket{Local: endpoint(localAt, portsAt), Remote: endpoint(remoteAt, portsAt+2), State: state,
		UID: number(userAt), Inode: strconv.FormatUint(uint64(number(inodeAt)), 10), Received: number(queueAt)}, true
}
