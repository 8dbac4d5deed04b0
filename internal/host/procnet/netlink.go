package procnet

import (
	"encoding/binary"
	"errors"
	"syscall"

	"golang.org/x/sys/unix"
)

// maxMessages bounds a dump. A router with a full table has a million routes, all from its routing daemon.
const maxMessages = 4_000_000

// Dump visits the kernel's answers to a request. Unlike syscall.NetlinkRIB, it does not keep them all in memory.
func Dump(protocol int, request uint16, body []byte, visit func(answer []byte)) error {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, protocol)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Close(fd) }()
	buffer := make([]byte, 32<<10)
	length := unix.SizeofNlMsghdr + copy(buffer[unix.SizeofNlMsghdr:], body)
	binary.NativeEndian.PutUint32(buffer, uint32(length))
	binary.NativeEndian.PutUint16(buffer[4:], request)
	binary.NativeEndian.PutUint16(buffer[6:], unix.NLM_F_REQUEST|unix.NLM_F_DUMP)
	if err := unix.Sendto(fd, buffer[:length], 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		return err
	}
	for seen := 0; seen < maxMessages; {
		n, err := unix.Read(fd, buffer)
		if errors.Is(err, unix.EINTR) {
			continue
		} else if err != nil {
			return err
		}
		answers, err := syscall.ParseNetlinkMessage(buffer[:n])
		if err != nil {
			return err
		}
		for _, a := range answers {
			if a.Header.Type == unix.NLMSG_DONE || a.Header.Type == unix.NLMSG_ERROR {
				return endOf(a.Data)
			}
			visit(a.Data)
			seen++
		}
	}
	return errors.New("too many entries")
}

// endOf returns the error in the last message of a dump. A kernel that lacks the module for one protocol reports that in NLMSG_DONE.
func endOf(data []byte) error {
	if len(data) < 4 || int32(binary.NativeEndian.Uint32(data)) >= 0 {
		return nil
	}
	return unix.Errno(-int32(binary.NativeEndian.Uint32(data)))
}
