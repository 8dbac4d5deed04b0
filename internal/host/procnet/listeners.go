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

// Listeners returns the listening TCP sockets of the host below root, without their Remote.
//
// It prefers sock_diag(7). Reading /proc/net/tcp makes the kernel search its whole table of connections for one
// more row, which takes milliseconds on a large machine even if that table is empty.
func Listeners(root string) (all []Socket, err error) {
	if root == "/" && diagLoadsNothing() {
		if all, err := askForListeners(); err == nil { // the kernel may lack it
			return all, nil
		}
	}
	err = Each(root, "tcp", func(s Socket) bool {
		if s.State == Listening {
			s.Remote = netip.AddrPort{}
			all = append(all, s)
		}
		return s.State == Listening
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

func askForListeners() (all []Socket, err error) {
	const requestSize, statesAt, listening = 56, 4, 1 << 10 // struct inet_diag_req_v2
	for _, family := range []byte{unix.AF_INET, unix.AF_INET6} {
		request := make([]byte, requestSize)
		request[0], request[1] = family, unix.IPPROTO_TCP
		binary.NativeEndian.PutUint32(request[statesAt:], listening)
		err := Dump(unix.NETLINK_SOCK_DIAG, unix.SOCK_DIAG_BY_FAMILY, request, func(answer []byte) {
			if s, whole := listenerOf(answer); whole {
				all = append(all, s)
			}
		})
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// listenerOf reads a struct inet_diag_msg.
func listenerOf(answer []byte) (s Socket, whole bool) {
	const size, portAt, addressAt, queueAt, userAt, inodeAt = 72, 4, 8, 56, 64, 68
	if len(answer) < size {
		return s, false
	}
	address := netip.AddrFrom16([16]byte(answer[addressAt:])).Unmap()
	if answer[0] == unix.AF_INET {
		address = netip.AddrFrom4([4]byte(answer[addressAt:]))
	}
	number := func(at int) uint32 { return binary.NativeEndian.Uint32(answer[at:]) }
	return Socket{Local: netip.AddrPortFrom(address, binary.BigEndian.Uint16(answer[portAt:])), State: Listening,
		UID: number(userAt), Inode: strconv.FormatUint(uint64(number(inodeAt)), 10), Received: number(queueAt)}, true
}
