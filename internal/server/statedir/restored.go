package statedir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/durable"
)

// restoredName is in a state directory from its restore until a server has suspended its policies.
const restoredName = "restored"

// MarkRestored records when a state directory was restored from a backup.
func MarkRestored(dir *os.Root, at time.Time) error {
	return durable.WriteIn(dir, restoredName, []byte(at.UTC().Format(time.RFC3339Nano)+"\n"), 0o600)
}

// Restored returns the time of MarkRestored, or the zero time after ClearRestored.
func (d *Dir) Restored() (at time.Time, err error) {
	text, err := d.Root.ReadFile(restoredName)
	if errors.Is(err, fs.ErrNotExist) {
		return at, nil
	}
	if err == nil {
		at, err = time.Parse(time.RFC3339Nano, strings.TrimSpace(string(text)))
	}
	if err != nil {
		return at, fmt.Errorf("read the file %q in the state directory: %w", restoredName, err)
	}
	return at, nil
}

// ClearRestored removes the mark.
func (d *Dir) ClearRestored() error {
	return errors.Join(d.Root.Remove(restoredName), durable.SyncDir(d.Root.Name()))
}
