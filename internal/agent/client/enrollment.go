package client

import (
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// sharedFile holds the ID of a host while the server sees several machines with its identity.
const sharedFile = "shared"

// Shared reports whether the server last said that several machines use this identity.
func (id Identity) Shared(state string) bool {
	host, err := safefile.Bytes(filepath.Join(state, sharedFile), 1<<10)
	return err == nil && string(host) == string(id.Host)
}

// NoteEnrollment follows what orders say about the host's identity. If the server has another
// enrollment record, the host renews its credentials, which exchanges the records.
func (l *Link) NoteEnrollment(o wire.Orders) {
	if o.Enrollment == "" { // an older server, or the emergency stop
		return
	}
	l.noteShared(o.Shared)
	outdated := func() bool { return l.identity().Enrollment.Digest != o.Enrollment }
	if !outdated() {
		return
	}
	// A change to all hosts' labels must not make them all renew at once.
	time.AfterFunc(rand.N(max(o.Spread, 1)), func() {
		if outdated() {
			wait.Signal(l.refused)
		}
	})
}

func (l *Link) noteShared(shared bool) {
	id, path := l.identity(), filepath.Join(l.o.State, sharedFile)
	var err error
	switch {
	case shared == id.Shared(l.o.State):
	case shared:
		l.log.Warn(`another machine uses this host's identity, so neither gets orders; run "afloat-agent join" on the copy`, "host", id.Host)
		err = safefile.Replace(path, []byte(id.Host), 0o600)
	default:
		l.log.Info("no other machine uses this host's identity any more")
		err = os.Remove(path)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		l.log.Warn("cannot record whether the host's identity is shared", "err", err)
	}
}

// noteUnknown renews the credentials if an answer says that the server does not know the host.
func (l *Link) noteUnknown(answer nats.Header) {
	if answer.Get(wire.HeaderUnknownHost) != "" {
		wait.Signal(l.refused)
	}
}
