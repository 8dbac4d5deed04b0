package crash

import (
	"cmp"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/ordering"
	"github.com/afloat-project/afloat/internal/base/safefile"
)

// part is one pstore record. The kernel cuts a dump of its log into parts of the backend's size,
// about 1 kB with EFI. Part 1 has the end of the log, and each further part the lines before.
type part struct {
	file
	dump   int // counts the dumps of one boot: an oops that is fatal makes two
	number int
	text   string
}

// joinedLog is the file in which systemd-pstore joins the parts that it archives beside it.
const joinedLog = "dmesg.txt"

var (
	// partHeader begins a part. Some machines also keep dumps of orderly shutdowns, which do not match.
	partHeader = lazy.Regexp(`^(?:Panic|Oops)#(\d{1,9})(?: Part(\d{1,9}))?\r?\n`)
	// partName precedes each part in joinedLog.
	partName = lazy.Regexp(`(?m)^dmesg-\S+:\n`)
)

// dumpTime is how long the kernel may take to write the dumps of one crash.
const dumpTime = time.Minute

// pstore returns the crash that is recorded in the kernel's persistent store, or in systemd's archive of it.
func (m Machine) pstore(up time.Time) (*Fault, error) {
	isLog := func(name string) bool { return strings.HasPrefix(name, "dmesg") } // not the console's, nor what processes wrote
	stored, storeErr := recent(m.path("/sys/fs/pstore"), up, isLog)
	archived, archiveErr := recent(m.path("/var/lib/systemd/pstore"), up, isLog)
	var parts []part
	for _, f := range newestFirst(append(stored, archived...)) {
		if len(parts) > 0 && parts[0].written.Sub(f.written) > dumpTime {
			break
		}
		parts = append(parts, readParts(f)...)
	}
	if len(parts) == 0 {
		return nil, errors.Join(storeErr, archiveErr)
	}
	dump := slices.MaxFunc(parts, func(a, b part) int { return cmp.Compare(a.dump, b.dump) }).dump
	path, log := join(parts, dump)
	last := lastFault(log)
	if last != nil && last.causeLost() { // the store was full, but may have the dump of the oops itself
		if earlier, log := join(parts, dump-1); earlier != "" {
			if cause := lastFault(log); cause != nil {
				path, last = earlier, cause
			}
		}
	}
	return m.told("the panic log is in", path, last), nil
}

// readParts returns the parts in a file, or none if it is not the dump of a crash.
func readParts(f file) []part {
	in, err := safefile.Open(f.path)
	if err != nil {
		return nil
	}
	defer in.Close()
	data, err := io.ReadAll(io.LimitReader(in, maxPart))
	if err != nil {
		return nil
	}
	texts := []string{string(data)}
	if filepath.Base(f.path) == joinedLog {
		if hasParts(filepath.Dir(f.path)) {
			return nil // systemd may write it again at each boot; only the parts keep the time of the crash
		}
		texts = partName().Split(string(data), maxFiles)
	}
	var parts []part
	for _, text := range texts {
		if m := partHeader().FindStringSubmatch(text); m != nil {
			dump, _ := strconv.Atoi(m[1])   // digits
			number, _ := strconv.Atoi(m[2]) // digits, or empty for a dump in one piece
			text = text[len(m[0]):]
			parts = append(parts, part{f, dump, number, strings.Clone(text[max(0, len(text)-maxDump):])})
		}
	}
	return parts
}

// maxPart is the largest record that is read whole. ramoops has the largest, of a size that the administrator sets.
const maxPart = 4 << 20

func hasParts(dir string) bool {
	entries, _ := os.ReadDir(dir) // if it cannot be listed, the joined log is all there is
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool { return strings.HasPrefix(e.Name(), "dmesg-") })
}

// join returns the log of one dump and the path of its last lines, or "" if there is no such dump.
// The log begins after the first missing part: lines from both sides of a gap would give a wrong signature.
func join(parts []part, dump int) (path, log string) {
	parts = slices.DeleteFunc(slices.Clone(parts), func(p part) bool { return p.dump != dump })
	ordering.Sort(parts, func(a, b part) int { return cmp.Compare(a.number, b.number) })
	parts = slices.CompactFunc(parts, func(a, b part) bool { return a.number == b.number }) // the newest copy stays
	for i, p := range parts {
		if p.number != parts[0].number+i || len(log) > maxDump {
			break
		}
		path, log = parts[0].path, p.text+log
	}
	return path, log
}
