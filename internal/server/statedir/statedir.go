package statedir

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/internal/base/durable"
	"github.com/afloat-project/afloat/internal/base/filelock"
	"github.com/afloat-project/afloat/internal/server/edge"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/store"
)

// Dir is an open, locked state directory.
type Dir struct {
	Root, Bundles *os.Root
	Identity      *enrol.Identity // set by Load
	lock          *os.File
	asked         atomic.Int64 // when the write of Hangs began that has not come back, 0 for none
}

// Open makes the state directory, locks it and opens its folders.
func Open(path string) (*Dir, error) {
	if err := os.MkdirAll(filepath.Join(path, "jetstream"), 0o700); err != nil {
		return nil, fmt.Errorf("create state directory: %w", err)
	}
	// The group may reach the socket in it, and nothing else.
	if err := errors.Join(os.Chmod(path, 0o750), os.MkdirAll(filepath.Join(path, "bundles"), 0o700)); err != nil {
		return nil, fmt.Errorf("create state directory: %w", err)
	}
	root, err := os.OpenRoot(path)
	if err != nil {
		return nil, fmt.Errorf("open state directory: %w", err)
	}
	d := &Dir{Root: root}
	if d.Bundles, err = os.OpenRoot(filepath.Join(path, "bundles")); err != nil {
		root.Close()
		return nil, fmt.Errorf("open state directory: %w", err)
	}
	if d.lock, err = Lock(root); err != nil {
		d.Close()
		return nil, err
	}
	return d, nil
}

// Load opens the state directory and reads the server's keys, which the first start creates.
func Load(path string) (*Dir, error) {
	d, err := Open(path)
	if err != nil {
		return nil, err
	}
	if d.Identity, err = enrol.Load(d.Root); err != nil {
		d.Close()
		return nil, err
	}
	return d, nil
}

// Close closes the folders and releases the lock.
func (d *Dir) Close() {
	d.Root.Close()
	d.Bundles.Close()
	d.lock.Close()
}

// Has reports whether a file exists in the directory.
func (d *Dir) Has(name string) bool {
	_, err := d.Root.Stat(name)
	return err == nil
}

// JetStream returns the folder of the embedded NATS server.
func (d *Dir) JetStream() string { return filepath.Join(d.Root.Name(), "jetstream") }

// Lock makes sure that nobody else uses a state directory, until the file
// is closed or the process ends. It returns ErrRunning when somebody still does
// after lockPatience: a server that was killed takes a moment to be gone.
func Lock(dir *os.Root) (*os.File, error) {
	ctx, cancel := context.WithTimeoutCause(context.Background(), lockPatience, ErrRunning)
	defer cancel()
	lock, err := dir.OpenFile("lock", os.O_RDWR|os.O_CREATE, 0o600)
	if err == nil {
		err = filelock.Lock(ctx, lock)
	}
	if err != nil {
		return nil, fmt.Errorf("lock state directory %s: %w", dir.Name(), err)
	}
	return lock, nil
}

const lockPatience = time.Second

// ErrRunning: another server uses the same state directory.
var ErrRunning = errors.New("in use by another afloat server")

// MovedName is in a state directory whose store is on a cluster. It says since when.
const MovedName = "moved"

// OwnStore is the folder of the embedded store.
const OwnStore = "jetstream/jetstream"

// WithStore runs the embedded store for the duration of use, without a listener.
func (d *Dir) WithStore(log *slog.Logger, use func(*nats.Conn) error) error {
	embedded, err := edge.Embed(edge.EmbedConfig{Dir: d.JetStream(), Listen: "127.0.0.1:0", TLS: d.Identity.CA().TLS(nil),
		Stores: true, Identity: d.Identity, Log: log})
	if err != nil {
		return err
	}
	defer embedded.Close()
	own, err := embedded.Connect()
	if err != nil {
		return err
	}
	defer own.Close()
	return use(own)
}

// Fill makes the embedded store a copy of another.
func (d *Dir) Fill(ctx context.Context, from *nats.Conn, log *slog.Logger, each func(string, uint64)) error {
	return d.WithStore(log, func(own *nats.Conn) error {
		if err := store.Ferry(ctx, from, own, store.Options{Replicas: 1}, each); err != nil {
			return err
		}
		return store.Disown(ctx, own)
	})
}

// Retire puts the embedded store aside, and drops its second copies: they would mend the
// next one with what is old by then.
func (d *Dir) Retire(context.Context) error {
	dir, err := d.Root.Open(".")
	if err != nil {
		return err
	}
	names, err := dir.Readdirnames(-1)
	dir.Close()
	for _, name := range names {
		if strings.HasSuffix(name, ".copy") {
			err = errors.Join(err, d.Root.Remove(name))
		}
	}
	if d.Has(OwnStore) {
		err = errors.Join(err, d.Root.Rename(OwnStore, "jetstream/before-"+time.Now().UTC().Format("20060102T150405.000")))
	}
	return errors.Join(err, os.MkdirAll(d.JetStream(), 0o700))
}

// MarkMoved records that the store is on a cluster.
func (d *Dir) MarkMoved(context.Context) error {
	if d.Has(MovedName) {
		return nil
	}
	return durable.WriteIn(d.Root, MovedName, []byte(time.Now().UTC().Format(time.RFC3339)+"\n"), 0o600)
}

// restoredName is in a state directory from its restore until a server has suspended its policies.
const restoredName = "restored"

// Restore is the mark of a state directory that comes from a backup.
type Restore struct {
	At time.Time `json:"at"`
	// RevokeCredentials makes the server revoke the API keys and join tokens of the backup.
	RevokeCredentials bool `json:"revoke_credentials,omitempty"`
	// NoSuspend lets its policies and rollouts continue.
	NoSuspend bool `json:"no_suspend,omitempty"`
	// Revoke is what was revoked after the backup.
	Revoke Revocations `json:"revoke,omitzero"`
}

// Revocations are hosts, which the backup may lack, and the IDs of its join tokens.
type Revocations struct {
	Hosts  []enrol.Registration `json:"hosts,omitempty"`
	Tokens []string             `json:"tokens,omitempty"`
}

// MarkRestored records that a state directory was restored from a backup.
func MarkRestored(dir *os.Root, mark Restore) error {
	data, err := json.Marshal(mark)
	if err != nil {
		return err
	}
	return durable.WriteIn(dir, restoredName, data, 0o600)
}

// Restored returns the mark of MarkRestored, or the zero value after ClearRestored.
func (d *Dir) Restored() (mark Restore, err error) {
	data, err := d.Root.ReadFile(restoredName)
	if errors.Is(err, fs.ErrNotExist) {
		return mark, nil
	}
	if err == nil {
		err = json.Unmarshal(data, &mark)
	}
	if err != nil {
		return mark, fmt.Errorf("read the file %q in the state directory: %w", restoredName, err)
	}
	return mark, nil
}

// ClearRestored removes the mark.
func (d *Dir) ClearRestored() error {
	return errors.Join(d.Root.Remove(restoredName), durable.SyncDir(d.Root.Name()))
}
