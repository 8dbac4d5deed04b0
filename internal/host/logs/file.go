package logs

import (
	"bytes"
	"errors"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/afloat-project/afloat/internal/base/safefile"
)

// Sizes, in bytes.
const (
	// window is what one read takes. A longer line is left out.
	window = 32 << 10
	// historySpan is the end of a file over which a baseline is sampled.
	historySpan = 256 << 20
	summed      = 256
)

// Limits of the search for rotated files: the names in a directory, and the files that are opened.
const (
	maxNames   = 10_000
	maxRotated = 4
)

// file is an open log, with its state at that time.
type file struct {
	*os.File
	inode uint64
	size  int64
}

var errNotRegular = errors.New("it is not a regular file")

// open does not open a FIFO or a device even at a trusted path, because that could disturb its writer.
func open(path string) (file, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return file{}, errNotRegular
	}
	f, err := safefile.Open(path)
	if err != nil {
		return file{}, err
	}
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() {
		f.Close()
		return file{}, errNotRegular
	}
	return file{f, info.Sys().(*syscall.Stat_t).Ino, info.Size()}, nil
}

func (f file) positionAt(offset int64) Position {
	before := make([]byte, min(offset, summed))
	n, _ := f.ReadAt(before, offset-int64(len(before))) // the sum of a part matches nothing
	return Position{Inode: f.inode, Offset: offset, Sum: crc32.ChecksumIEEE(before[:n])}
}

// has reports whether a position is in this file. An empty file is known only by its inode.
func (f file) has(p Position) bool {
	if p.Offset == 0 {
		return f.inode == p.Inode
	}
	return p.Offset <= f.size && f.positionAt(p.Offset).Sum == p.Sum
}

// lines calls take for the whole lines in a range, and returns where the next line begins. If the range exceeds the
// budget, it reads evenly spaced windows, the first and the last among them. take must not keep its argument.
func (f file) lines(from, to, budget int64, take func([]byte)) (next int64) {
	buffer, windows := make([]byte, window), max(budget/window, 2)
	samples, start := to-from > windows*window, from
	for i := int64(1); from < to; i++ {
		// The byte before the window shows whether that begins with a line.
		lead := min(from, 1)
		n, _ := f.ReadAt(buffer[:min(window, to-from+lead)], from-lead) // a truncated file ends early
		text := buffer[:n]
		first, end := 0, bytes.LastIndexByte(text, '\n')+1
		if lead > 0 {
			first = bytes.IndexByte(text, '\n') + 1
		}
		for line := range bytes.Lines(text[first:end]) {
			take(bytes.TrimRight(line, "\r\n"))
		}
		next = from - lead + int64(end)
		if int64(end) <= lead && n == window { // an endless line
			next = from - lead + window
		}
		if n < window || from-lead+window == to {
			return max(next, from)
		}
		if from = next; samples {
			from = max(next, start+1+(to-start-window)*min(i, windows-1)/(windows-1))
		}
	}
	return from
}

// rotated returns the uncompressed files that logrotate may have made of a log, newest first.
func rotated(path string) (paths []string) {
	dir, base := filepath.Split(path)
	names, _ := safefile.Names(dir, maxNames) // the log itself reports an error
	changed := map[string]time.Time{}
	for _, name := range names {
		suffix, isKin := strings.CutPrefix(name, base)
		isNumbered := isKin && len(suffix) > 1 && strings.Trim(suffix, "0123456789.-_") == ""
		if !isNumbered {
			continue
		}
		if info, err := os.Lstat(dir + name); err == nil {
			paths, changed[dir+name] = append(paths, dir+name), info.ModTime()
		}
	}
	slices.SortFunc(paths, func(a, b string) int { return changed[b].Compare(changed[a]) })
	return paths[:min(len(paths), maxRotated)]
}

// find opens the first of some files that has the position.
func (p Position) find(paths []string) (file, bool) {
	for _, name := range paths {
		f, err := open(name)
		if err != nil {
			continue
		}
		if f.has(p) {
			return f, true
		}
		f.Close()
	}
	return file{}, false
}

func (p *Position) moveToEnd(path string) {
	*p = Position{}
	if f, err := open(path); err == nil { // otherwise all that it will have is new
		*p = f.positionAt(f.size)
		f.Close()
	}
}

// readTail takes the last lines of a log, also from the file that was rotated last, and returns the size of both.
func (p *Position) readTail(path string, budget int64, take func([]byte)) (size int64, err error) {
	f, err := open(path)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	if older := rotated(path); f.size < budget && len(older) > 0 {
		if old, err := open(older[0]); err == nil {
			old.lines(max(0, old.size-budget+f.size), old.size, budget, take)
			size = old.size
			old.Close()
		}
	}
	*p = f.positionAt(f.lines(max(0, f.size-historySpan), f.size, budget, take))
	return size + f.size, nil
}

// readNew takes the lines after the position, and moves it.
func (p *Position) readNew(path string, budget int64, take func([]byte)) error {
	f, err := open(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err == nil {
		defer f.Close()
		if f.has(*p) {
			*p = f.positionAt(f.lines(p.Offset, f.size, budget, take))
			return nil
		}
	}
	if old, found := p.find(rotated(path)); found {
		*p = old.positionAt(old.lines(p.Offset, old.size, budget, take))
		old.Close()
		if f.size == 0 { // the program may not have opened the new file yet
			return nil
		}
	}
	if err == nil {
		*p = f.positionAt(f.lines(0, f.size, budget, take))
	}
	return err
}

// readBefore takes the last lines before the position.
func (p Position) readBefore(path string, budget int64, take func([]byte)) {
	if f, found := p.find(append([]string{path}, rotated(path)...)); found {
		f.lines(max(0, p.Offset-historySpan), p.Offset, budget, take)
		f.Close()
	}
}
