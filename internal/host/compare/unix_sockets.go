package compare

import (
	"encoding/binary"
	"fmt"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/host/procnet"
	"github.com/afloat-project/afloat/internal/model/software"
)

var (
	// fixedPath matches the paths of sockets that a configuration names, and not those that a program makes up at each start.
	fixedPath = lazy.Regexp(`^/(var/)?run/([a-z_-]+[0-9.]*[a-z_-]*/)?[a-z_-]+[0-9.]*[a-z_.-]*\.sock(et)?$`)
	numbers   = lazy.Regexp(`[0-9]+`)
)

// addUnix adds the listening Unix sockets, by sock_diag(7). /proc/net/unix prints paths unescaped,
// so a user could add a row about any socket with a line break in the path of their own.
func (s sockets) addUnix() error {
	const (
		requestSize, statesAt, showAt = 24, 4, 12 // struct unix_diag_req
		answerSize, inodeAt           = 16, 4     // struct unix_diag_msg
		listening, showName, nameKind = 1 << 10, 1, 0
		showFile, fileKind            = 2, 1  // struct unix_diag_vfs
		showQueue, queueKind          = 16, 4 // struct unix_diag_rqlen
	)
	request := make([]byte, requestSize)
	request[0] = unix.AF_UNIX
	binary.NativeEndian.PutUint32(request[statesAt:], listening)
	binary.NativeEndian.PutUint32(request[showAt:], showName|showFile|showQueue)
	return procnet.Dump(unix.NETLINK_SOCK_DIAG, unix.SOCK_DIAG_BY_FAMILY, request, func(answer []byte) {
		if len(answer) < answerSize {
			return
		}
		m, inode := message{attributes: answer[answerSize:]}, fmt.Sprint(binary.NativeEndian.Uint32(answer[inodeAt:]))
		path := unix.ByteSliceToString(m.attribute(nameKind))
		if file := m.attribute(fileKind); len(file) >= 4 && strings.HasPrefix(path, "/") {
			b := Bound{Socket: software.Socket{Network: "unix", Path: path}, File: binary.NativeEndian.Uint32(file)}
			if queue := m.attribute(queueKind); len(queue) >= 4 {
				b.Waiting = binary.NativeEndian.Uint32(queue)
			}
			s.bound[inode] = b
		}
		if fixedPath().MatchString(path) && !strings.Contains(path, "tmp") {
			s.byInode[inode] = socket{name: "unix:" + numbers().ReplaceAllString(path, "N")} // it may have a process ID
		}
	})
}
