package web

import (
	"context"
	"fmt"
	"net"
	"os/user"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

// peerContext puts the peer's uid, as the kernel tells it (SO_PEERCRED,
// unix(7)), into the context of every request of a connection.
func (d *Doors) peerContext(ctx context.Context, c net.Conn) context.Context {
	if v, ok := c.(interface{ NetConn() net.Conn }); ok {
		c = v.NetConn()
	}
	uid, err := peerUID(c)
	if err != nil {
		return ctx // serve refuses a caller without a uid
	}
	return httpapi.WithPeer(ctx, httpapi.Peer{UID: uid, Name: userName(uid), Role: d.cfg.Roles.Of(uid)})
}

func peerUID(c net.Conn) (uint32, error) {
	uc, ok := c.(*net.UnixConn)
	if !ok {
		return 0, fmt.Errorf("%T has no peer credentials", c)
	}
	raw, err := uc.SyscallConn()
	if err != nil {
		return 0, fmt.Errorf("read peer credentials: %w", err)
	}
	var cred *unix.Ucred
	var credErr error
	if err := raw.Control(func(fd uintptr) { cred, credErr = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) }); err != nil {
		return 0, fmt.Errorf("read peer credentials: %w", err)
	}
	if credErr != nil {
		return 0, fmt.Errorf("read peer credentials: %w", credErr)
	}
	return cred.Uid, nil
}

// userName is the name behind a uid, or the number.
func userName(uid uint32) string {
	if u, err := user.LookupId(strconv.FormatUint(uint64(uid), 10)); err == nil {
		return u.Username
	}
	return strconv.FormatUint(uint64(uid), 10)
}

// peerUser is the uid at the other end, "" if the kernel does not tell it.
func peerUser(c net.Conn) string {
	uid, err := peerUID(c)
	if err != nil {
		return "" // serve refuses it
	}
	return strconv.FormatUint(uint64(uid), 10)
}
