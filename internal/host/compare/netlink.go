package compare

import (
	"encoding/binary"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/host/procnet"
)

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
	return procnet.Dump(unix.NETLINK_ROUTE, request, make([]byte, unix.SizeofRtMsg), func(answer []byte) {
		if len(answer) >= unix.SizeofRtMsg && (answer[0] == unix.AF_INET || answer[0] == unix.AF_INET6) {
			visit(message{answer[:unix.SizeofRtMsg], answer[unix.SizeofRtMsg:]})
		}
	})
}
