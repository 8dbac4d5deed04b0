// Package disk stores the agent's state on the host: the journal, the bundles and the
// publishers' withdrawal lists. Everything is verified when it is read.
package disk

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/base/durable"
	"github.com/afloat-project/afloat/internal/base/safefile"
)

const (
	journalFile = "journal"
	lockFile    = "lock"
	// compactAt is the size in bytes at which the journal is folded into one line.
	compactAt = 256 << 10
)

// ErrJournal says that the journal on disk is damaged, so that nothing may be
// done that rests on it.
var ErrJournal = errors.New("the journal is corrupt")

// entry is one line of the journal: 8 hex digits, a blank, and this as JSON.
// The digits are the CRC-32C of the line before it (its 4 bytes, 0 for the
// first) and of the JSON, so that a lost line shows too.
type entry struct {
	Checkpoint *converge.Journal `json:"checkpoint,omitempty"`
	// Checkpoint2 replaces Checkpoint once there was a package update. An older agent would skip
	// those fields, but it refuses a line without a key that it knows.
	Checkpoint2 *converge.Journal `json:"checkpoint2,omitempty"`
	Record      *converge.Record  `json:"record,omitempty"`
}

// Journal is the host's own record of what it was told and did. Daemon and
// local commands share it: each takes the lock for one step at a time.
type Journal struct {
	Dir   string
	State converge.Journal
	// Fsync replaces (*os.File).Sync for appended records, so that tests can cut the power. It may be nil.
	Fsync func(*os.File) error
	// unsynced reports whether State may have records that a power loss would remove.
	unsynced bool
	// What of the file is in State. Invariant: size is where a line ends.
	inode uint64
	mtime time.Time
	size  int64
	sum   uint32
}

// Tx is the journal while its lock is held.
type Tx struct {
	j    *Journal
	file *os.File
}

// Do calls f with the lock held, and the journal read to its end and durable.
func (j *Journal) Do(ctx context.Context, f func(*Tx) error) error {
	return j.Batch(ctx, func(t *Tx) error {
		if err := t.Sync(); err != nil {
			return err
		}
		return f(t)
	})
}

// Sync makes staged records durable.
func (j *Journal) Sync(ctx context.Context) error { return j.Batch(ctx, (*Tx).Sync) }

// Batch is Do without the sync, so that staged records can share that of the next one.
// f must call Append or Sync before it acts on the state.
func (j *Journal) Batch(ctx context.Context, f func(*Tx) error) (err error) {
	unlock, err := lock(ctx, filepath.Join(j.Dir, lockFile))
	if err != nil {
		return fmt.Errorf("lock journal: %w", err)
	}
	defer func() { err = errors.Join(err, unlock()) }()
	file, err := safefile.OpenFile(filepath.Join(j.Dir, journalFile), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return fmt.Errorf("open journal: %w", err)
	}
	t := &Tx{j: j, file: file}
	defer func() { err = errors.Join(err, t.file.Close()) }()
	if err := j.refresh(file); err != nil {
		return fmt.Errorf("read journal: %w", err)
	}
	return f(t)
}

// refresh reads the file again if another process has written it.
func (j *Journal) refresh(file *os.File) error {
	info, err := file.Stat()
	if err != nil {
		return err
	}
	inode := inodeOf(info)
	if inode == j.inode && info.Size() == j.size && info.ModTime().Equal(j.mtime) {
		return nil
	}
	data, err := io.ReadAll(file)
	if err != nil {
		return err
	}
	state, size, sum, err := readEntries(data)
	if err != nil {
		return err
	}
	if int64(size) < info.Size() { // a torn last line: it never counted, but it was written when the host was up
		if err := errors.Join(file.Truncate(int64(size)), os.Chtimes(file.Name(), time.Time{}, info.ModTime()), file.Sync()); err != nil {
			return fmt.Errorf("remove incomplete last line: %w", err)
		}
	}
	if info, err = file.Stat(); err != nil {
		return err
	}
	j.State, j.inode, j.mtime, j.size, j.sum = state, inode, info.ModTime(), int64(size), sum
	j.unsynced = size > 0 // the writer may have staged a record, or been killed before its sync
	return nil
}

// readEntries folds a journal file. A last line without its newline is torn by
// a crash and left out: size is where the good part ends. Any other damage is
// an error that wraps ErrJournal and names the line.
func readEntries(data []byte) (state converge.Journal, size int, sum uint32, err error) {
	number := 0
	for line := range bytes.Lines(data) {
		number++
		body, ok := bytes.CutSuffix(line, []byte("\n"))
		if !ok {
			break
		}
		next, nextSum, err := readEntry(state, sum, body, number == 1)
		if err != nil {
			return converge.Journal{}, 0, 0, fmt.Errorf("%w: line %d: %w", ErrJournal, number, err)
		}
		state, sum, size = next, nextSum, size+len(line)
	}
	return state, size, sum, nil
}

func readEntry(state converge.Journal, before uint32, line []byte, first bool) (converge.Journal, uint32, error) {
	digits, body, ok := bytes.Cut(line, []byte(" "))
	if !ok || len(digits) != 8 {
		return state, 0, errors.New("no checksum")
	}
	want, err := hex.DecodeString(string(digits))
	if err != nil {
		return state, 0, errors.New("no checksum")
	}
	sum := lineSum(before, body)
	if binary.BigEndian.Uint32(want) != sum {
		return state, 0, errors.New("checksum does not match")
	}
	var e entry
	if err := json.Unmarshal(body, &e); err != nil {
		return state, 0, err
	}
	switch e.Checkpoint = cmp.Or(e.Checkpoint2, e.Checkpoint); {
	case e.Checkpoint != nil && e.Record == nil && first:
		return *e.Checkpoint, sum, nil
	case e.Record != nil && e.Checkpoint == nil:
		next, err := state.Fold(*e.Record)
		return next, sum, err
	}
	return state, 0, errors.New("expected a record, or a checkpoint on the first line")
}

func lineSum(before uint32, body []byte) uint32 {
	table := crc32.MakeTable(crc32.Castagnoli)
	return crc32.Update(crc32.Checksum(binary.BigEndian.AppendUint32(nil, before), table), table, body)
}

func encodeEntry(before uint32, e entry) ([]byte, uint32, error) {
	body, err := json.Marshal(e)
	if err != nil {
		return nil, 0, err
	}
	sum := lineSum(before, body)
	return fmt.Appendf(nil, "%08x %s\n", sum, body), sum, nil
}

// State is what the journal adds up to.
func (t *Tx) State() converge.Journal { return t.j.State }

// Append makes a record durable, with all before it. A record that cannot follow what is there is
// refused and not written.
func (t *Tx) Append(r converge.Record) error { return t.write(r, true) }

// Stage is Append without the sync. The record survives the end of this process, but a power loss
// may remove it until the next Append, Sync or Do.
func (t *Tx) Stage(r converge.Record) error { return t.write(r, false) }

// Sync makes staged records durable. It does nothing if there are none.
func (t *Tx) Sync() error {
	if !t.j.unsynced {
		return nil
	}
	fsync := t.j.Fsync
	if fsync == nil {
		fsync = (*os.File).Sync
	}
	if err := fsync(t.file); err != nil {
		return fmt.Errorf("write journal: %w", err)
	}
	t.j.unsynced = false
	return nil
}

func (t *Tx) write(r converge.Record, sync bool) error {
	r.Time = time.Now().UTC()
	next, err := t.j.State.Fold(r)
	if err != nil {
		return fmt.Errorf("write journal: %w", err)
	}
	line, sum, err := encodeEntry(t.j.sum, entry{Record: &r})
	if err != nil {
		return fmt.Errorf("write journal: %w", err)
	}
	if _, err := t.file.WriteAt(line, t.j.size); err != nil {
		return fmt.Errorf("write journal: %w", err)
	}
	if t.j.unsynced = true; sync {
		if err := t.Sync(); err != nil {
			return err
		}
	}
	info, err := t.file.Stat()
	if err != nil {
		return fmt.Errorf("write journal: %w", err)
	}
	if t.j.size == 0 { // the file itself may be new
		if err := durable.SyncDir(t.j.Dir); err != nil {
			return err
		}
	}
	t.j.State, t.j.sum, t.j.inode, t.j.mtime = next, sum, inodeOf(info), info.ModTime()
	t.j.size += int64(len(line))
	local := r.Kind == converge.RecordLocalOrder || r.Kind == converge.RecordLocalEnd
	if t.j.size > compactAt || r.Soft || r.Again || local { // an older agent cannot apply these records, but reads the state after them
		return t.compact()
	}
	return nil
}

// compact writes the journal anew as one checkpoint.
func (t *Tx) compact() error {
	e := entry{Checkpoint: &t.j.State}
	if t.j.State.Update != nil || len(t.j.State.Installed) > 0 {
		e = entry{Checkpoint2: &t.j.State}
	}
	line, sum, err := encodeEntry(0, e)
	if err != nil {
		return fmt.Errorf("compact journal: %w", err)
	}
	path := filepath.Join(t.j.Dir, journalFile)
	if err := safefile.Replace(path, line, 0o600); err != nil {
		return fmt.Errorf("compact journal: %w", err)
	}
	file, err := safefile.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return fmt.Errorf("compact journal: %w", err)
	}
	info, err := file.Stat()
	if err != nil {
		return errors.Join(fmt.Errorf("compact journal: %w", err), file.Close())
	}
	old := t.file
	t.file, t.j.size, t.j.sum, t.j.inode, t.j.mtime = file, int64(len(line)), sum, inodeOf(info), info.ModTime()
	return old.Close()
}

// ReadJournal folds the journal in a state folder without changing it.
func ReadJournal(dir string) (converge.Journal, error) {
	data, err := safefile.ReadFile(filepath.Join(dir, journalFile))
	if errors.Is(err, fs.ErrNotExist) {
		return converge.Journal{}, nil
	}
	if err != nil {
		return converge.Journal{}, fmt.Errorf("read journal: %w", err)
	}
	state, _, _, err := readEntries(data)
	if err != nil {
		return converge.Journal{}, fmt.Errorf("read journal: %w", err)
	}
	return state, nil
}

// BeginAnew lets the next order of the server count whatever its epoch and
// generation: what the journal in dir has accepted came from a server that is lost.
func BeginAnew(ctx context.Context, dir string) error { return beginAnew(ctx, dir, false) }

// BeginAsCopy is BeginAnew for a journal that was copied from another machine, whose crashes are not this one's.
func BeginAsCopy(ctx context.Context, dir string) error { return beginAnew(ctx, dir, true) }

func beginAnew(ctx context.Context, dir string, copied bool) error {
	j := Journal{Dir: dir}
	return j.Do(ctx, func(t *Tx) error {
		if t.State().Boot == "" {
			return nil // nothing was accepted yet
		}
		return t.Append(converge.Record{Kind: converge.RecordAnew, Boot: t.State().Boot, Clean: copied})
	})
}

// LastWrite is when the journal was written last: the boot that it is in was up then.
func LastWrite(dir string) (time.Time, error) {
	info, err := os.Stat(filepath.Join(dir, journalFile))
	if err != nil {
		return time.Time{}, fmt.Errorf("read journal: %w", err)
	}
	return info.ModTime(), nil
}

// lock takes a lock that dies with the process. It is held for one step, so
// that waiting for it is short unless its holder hangs in the kernel.
func lock(ctx context.Context, path string) (unlock func() error, err error) {
	f, err := safefile.Lock(ctx, path)
	return f.Close, err
}

func inodeOf(info fs.FileInfo) uint64 {
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		return st.Ino
	}
	return 0
}
