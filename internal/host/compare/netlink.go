package compare

import (
	"encoding/binary"
	"errors"
	"syscall"

	"golang.org/x/sys/unix"
)

// maxMessages bounds a dump. A router with a full table has a million routes, all from its routing daemon.
const maxMessages = 4_000_000

// message is a route or a rule. Both start with the 12 bytes of struct rtmsg.
type message struct {
	head       []byte
	attributes []byte
}

// attribute returns the value of an attribute, or nil.
func (m message) attribute(kind uint16) []byte {
	for rest := m.attributes; len(rest) >= unix.SizeofRtAttr; {
		length := int(binary.NativeEndian.Uint16(rest))
		if length < unix.SizeofRtAttr || length > len(rest) {
			return nil
		}
		if binary.NativeEndian.Uint16(rest[2:]) == kind {
			return rest[unix.SizeofRtAttr:length]
		}
		rest = rest[min(len(rest), (length+3)&^3):]
	}
	return nil
}

// number returns a 32-bit attribute, or 0.
func (m message) number(kind uint16) uint32 {
	if value := m.attribute(kind); len(value) == 4 {
		return binary.NativeEndian.Uint32(value)
	}
	return 0
}

// dump visits the routes or rules of IPv4 and IPv6.
func dump(request uint16, visit func(message)) error {
	return askKernel(unix.NETLINK_ROUTE, request, make([]byte, unix.SizeofRtMsg), func(answer []byte) {
		if len(answer) >= unix.SizeofRtMsg && (answer[0] == unix.AF_INET || answer[0] == unix.AF_INET6) {
			visit(message{answer[:unix.SizeofRtMsg], answer[unix.SizeofRtMsg:]})
		}
	})
}

// askKernel visits the kernel's answers to a request. Unlike syscall.NetlinkRIB, it does not keep them all in memory.
func askKernel(protocol int, request uint16, body []byte, visit func(answer []byte)) error {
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
			switch seen++; {
			case a.Header.Type == unix.NLMSG_DONE:
				return nil
			case a.Header.Type == unix.NLMSG_ERROR && len(a.Data) >= 4:
				return unix.Errno(-int32(binary.NativeEndian.Uint32(a.Data)))
			default:
				visit(a.Data)
			}
		}
	}
	return errors.New("too many entries")
}
