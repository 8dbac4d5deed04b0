// Package procnet reads the kernel's socket tables, from /proc/net and over netlink.
package procnet

import (
	"bufio"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/base/safefile"
)

// State is that of a socket, as the tables write it.
type State string

// The states that afloat tells apart. A UDP socket without a peer is Unconnected.
const (
	Established State = "01"
	FinWait1    State = "04"
	Unconnected State = "07"
	CloseWait   State = "08"
	LastAck     State = "09"
	Listening   State = "0A"
)

// Socket is a row of a table.
type Socket struct {
	Local, Remote netip.AddrPort
	State         State
	// UID is the user who has made the socket. It and Inode are 0 once no process has the socket open.
	UID   uint32
	Inode string
	// Received counts the unread bytes, or the connections that wait for a listener.
	Received uint32
}

// Each visits the "tcp" or "udp" sockets of the host below root. If visit returns false, it skips the
// rest of that address family. The kernel lists TCP listeners first, and a busy host has a million connections.
func Each(root, protocol string, visit func(Socket) (more bool)) error {
	table := filepath.Join(root, "proc/net", protocol)
	if err := errors.Join(eachIn(table, visit), eachIn(table+"6", visit)); err != nil {
		return fmt.Errorf("list %s sockets: %w", protocol, err)
	}
	return nil
}

func eachIn(table string, visit func(Socket) bool) error {
	f, err := safefile.Open(table)
	if errors.Is(err, fs.ErrNotExist) { // no IPv6
		return nil
	} else if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	lines := bufio.NewScanner(f)
	for lines.Scan() {
		if s, isSocket := parse(strings.Fields(lines.Text())); isSocket && !visit(s) {
			break
		}
	}
	return lines.Err()
}

func parse(row []string) (s Socket, ok bool) {
	const local, remote, state, queues, user, inode = 1, 2, 3, 4, 7, 9
	if len(row) <= inode {
		return s, false
	}
	uid, err := strconv.ParseUint(row[user], 10, 32)
	_, unread, _ := strings.Cut(row[queues], ":")
	received, _ := strconv.ParseUint(unread, 16, 32) // 0 will do
	s = Socket{State: State(row[state]), UID: uint32(uid), Inode: row[inode], Received: uint32(received)}
	s.Remote, _ = endpoint(row[remote]) // the zero address matches nothing
	s.Local, ok = endpoint(row[local])
	return s, ok && err == nil
}

// endpoint reads "0100007F:1F90": the address in 32-bit words of the machine's byte order, and the port.
func endpoint(text string) (netip.AddrPort, bool) {
	words, number, _ := strings.Cut(text, ":")
	raw, err := hex.DecodeString(words)
	port, portErr := strconv.ParseUint(number, 16, 16)
	for i := 0; i+4 <= len(raw); i += 4 {
		binary.NativeEndian.PutUint32(raw[i:], binary.BigEndian.Uint32(raw[i:]))
	}
	addr, ok := netip.AddrFromSlice(raw)
	return netip.AddrPortFrom(addr.Unmap(), uint16(port)), ok && err == nil && portErr == nil
}
