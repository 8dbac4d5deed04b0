package client

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/base/safefile"
)

// revokedFile holds the ID of a host that the server has revoked. It is not part of the identity,
// which a running agent must not rewrite after the host has joined again.
const revokedFile = "revoked"

// serverError is an error response of the server. code is "" if the server sent none.
type serverError struct {
	error
	code reason.Code
}

// noteStanding records what the result of proving the host's identity says about its enrollment.
func (l *Link) noteStanding(proof error) {
	id, path := l.identity(), filepath.Join(l.o.State, revokedFile)
	var err error
	if refusal, ok := errors.AsType[*serverError](proof); ok && refusal.code == reason.IdentityRevoked && !id.Revoked(l.o.State) {
		err = safefile.Replace(path, []byte(id.Host), 0o600)
	} else if proof == nil {
		err = os.Remove(path)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		l.log.Warn("cannot record whether the host is revoked", "err", err)
	}
}

// Revoked reports whether the server has told the agent of a state directory that this identity is revoked.
func (id Identity) Revoked(state string) bool {
	host, err := safefile.Bytes(filepath.Join(state, revokedFile), 1<<10)
	return err == nil && string(host) == string(id.Host)
}
