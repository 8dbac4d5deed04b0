package auditlog

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/store"
)

// A change and its audit record are two writes, and the second can fail. So each change starts with an
// intent, which is a synced file. Without room for that, the change is refused. An intent that is left
// over becomes a record once the audit log takes writes again, or at the next start.

const (
	// intentDir is the folder of the intents in the state directory.
	intentDir = "audit.pending"
	// interrupted is the reason of a change whose outcome nobody has written down.
	interrupted = "the server was interrupted during this request, which may have taken effect"
	maxIntent   = 4 << 20 // bytes
	// recordedWithin bounds the search for the record of an intent.
	recordedWithin = 24 * time.Hour
)

// Intent is a change that the audit log does not have yet.
type Intent struct {
	r    *Recorder
	name string // of its file
	intentLine
}

// intentLine is a line in the file of an intent. The last whole line counts.
type intentLine struct {
	// After is a sequence number before that of the record.
	After uint64 `json:"after"`
	// Entry has no outcome until the change has ended.
	Entry audit.Entry `json:"entry"`
}

// intents are those of a Recorder.
type intents struct {
	dir *os.Root // the state directory; nil keeps intents only in memory

	mu   sync.Mutex // guards left
	left []*Intent  // whose record has failed, oldest first
}

// HasKeptIntents reports whether KeepIntents may ever have run in a state directory.
func HasKeptIntents(dir *os.Root) bool {
	_, err := dir.Lstat(intentDir)
	return !errors.Is(err, fs.ErrNotExist)
}

// KeepIntents makes the recorder keep its intents in a state directory, and records those that an
// earlier run has left there. Call it before the first Begin.
func (r *Recorder) KeepIntents(ctx context.Context, dir *os.Root) error {
	r.intents.dir = dir
	if err := dir.MkdirAll(intentDir, 0o700); err != nil {
		return fmt.Errorf("open pending audit records: %w", err)
	}
	files, err := fs.ReadDir(dir.FS(), intentDir)
	if err != nil {
		return fmt.Errorf("open pending audit records: %w", err)
	}
	for _, file := range files {
		i := &Intent{r: r, name: path.Join(intentDir, file.Name())}
		if err := i.read(); err != nil {
			r.log.Error("cannot read a pending audit record; check the file, and remove it", "file", i.name, "err", err)
			continue
		}
		if i.Entry.What == "" { // the intent was never synced, so its change has not begun
			i.remove()
			continue
		}
		r.intents.left = append(r.intents.left, i)
	}
	slices.SortFunc(r.intents.left, func(a, b *Intent) int { return a.Entry.When.Compare(b.Entry.When) })
	return r.settleIntents(ctx)
}

// read loads the last whole line of the intent's file.
func (i *Intent) read() error {
	data, err := input.Bytes(filepath.Join(i.r.intents.dir.Name(), i.name), maxIntent)
	if err != nil {
		return err
	}
	for line := range bytes.Lines(data) {
		var whole intentLine
		if json.Unmarshal(line, &whole) == nil {
			i.intentLine = whole
		}
	}
	if i.Entry.What == "" {
		return nil
	}
	_, err = audit.Chain(audit.Head{}, i.entry())
	return err
}

// entry returns what the audit log gets for an intent that is left over.
func (i *Intent) entry() audit.Entry {
	e := i.Entry
	if e.Outcome == "" {
		e.Outcome, e.Reason = audit.Failed, interrupted
	}
	return e
}

// Begin stores the intent of a change. If it fails, the change must not be made.
func (r *Recorder) Begin(who audit.Actor, what, target string) (*Intent, error) {
	i := r.newIntent(audit.Entry{Who: who, What: what, Target: target, When: r.Now()})
	if err := i.write(); err != nil {
		i.remove()
		return nil, err
	}
	return i, nil
}

// RecordOrKeep records a change that has been made without an intent. After an error, it keeps trying.
func (r *Recorder) RecordOrKeep(ctx context.Context, e audit.Entry) error {
	return r.newIntent(e).Finish(ctx, e.Outcome, e.Reason)
}

func (r *Recorder) newIntent(e audit.Entry) *Intent {
	return &Intent{r: r, name: path.Join(intentDir, rand.Text()), intentLine: intentLine{After: r.lastSeq.Load(), Entry: e}}
}

// Finish records the outcome of the change. After an error, the recorder keeps trying.
func (i *Intent) Finish(ctx context.Context, outcome audit.Outcome, reason string) error {
	i.Entry.When, i.Entry.Outcome, i.Entry.Reason = i.r.Now(), outcome, reason
	err := i.r.Record(ctx, i.Entry)
	if err == nil {
		i.remove()
		return nil
	}
	_ = i.write() // if this fails too, saveIntents tries again
	i.r.intents.mu.Lock()
	defer i.r.intents.mu.Unlock()
	i.r.intents.left = append(i.r.intents.left, i)
	return err
}

// write appends the intent to its file. The line break before it ends a line that a full disk has cut short.
func (i *Intent) write() error {
	dir := i.r.intents.dir
	if dir == nil {
		return nil
	}
	line, err := json.Marshal(i.intentLine)
	if err != nil {
		return err
	}
	f, err := dir.OpenFile(i.name, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(f, "\n%s", line)
	return cmp.Or(err, f.Sync(), f.Close())
}

func (i *Intent) remove() {
	if dir := i.r.intents.dir; dir != nil {
		_ = dir.Remove(i.name) // the next start finds the record of one that stays
	}
}

func (r *Recorder) leftIntents() []*Intent {
	r.intents.mu.Lock()
	defer r.intents.mu.Unlock()
	return slices.Clone(r.intents.left)
}

// saveIntents writes the outcomes of the intents that are left, for the next start.
func (r *Recorder) saveIntents() {
	for _, i := range r.leftIntents() {
		if err := i.write(); err != nil {
			r.log.Error("cannot save a pending audit record", "what", i.Entry.What, "target", i.Entry.Target, "outcome", i.Entry.Outcome, "err", err)
		}
	}
}

// settleIntents records the intents that are left. Calls must not overlap.
func (r *Recorder) settleIntents(ctx context.Context) error {
	for _, i := range r.leftIntents() {
		found, err := i.recorded(ctx)
		if err == nil && !found {
			err = r.Record(ctx, i.entry())
		}
		if err != nil {
			return fmt.Errorf("record %s %s: %w", i.Entry.What, i.Entry.Target, err)
		}
		i.remove()
		r.intents.mu.Lock()
		r.intents.left = r.intents.left[1:]
		r.intents.mu.Unlock()
	}
	return nil
}

// recorded reports whether the audit log has the record of an intent: a write that seemed to fail may
// have been stored, and a power cut can bring back the file of a finished intent.
func (i *Intent) recorded(ctx context.Context) (found bool, err error) {
	errEnough := errors.New("enough")
	err = i.r.trail.Replay(ctx, i.After, func(_ uint64, data []byte) error {
		var rec audit.Record
		if json.Unmarshal(data, &rec) != nil {
			return nil // "afloat audit --verify" reports a damaged record
		}
		found = i.matches(rec.Entry)
		if found || rec.When.Sub(i.Entry.When) > recordedWithin {
			return errEnough
		}
		return nil
	})
	if errors.Is(err, errEnough) || errors.Is(err, store.ErrLost) {
		return found, nil
	}
	return found, err
}

func (i *Intent) matches(e audit.Entry) bool {
	same := e.What == i.Entry.What && e.Target == i.Entry.Target && e.Who.String() == i.Entry.Who.String()
	if i.Entry.Outcome == "" {
		return same && !e.When.Before(i.Entry.When)
	}
	return same && e.When.Equal(i.Entry.When)
}
