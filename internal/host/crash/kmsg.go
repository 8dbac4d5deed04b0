package crash

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/safefile"
)

// Kmsg follows /dev/kmsg, from the oldest line that the kernel still has.
type Kmsg struct{ Path string }

// Follow calls each with every line until ctx ends. Lines that the kernel
// overwrote before they were read are lost.
func (k Kmsg) Follow(ctx context.Context, each func(Line)) error {
	f, err := safefile.OpenFile(k.Path, os.O_RDONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		return fmt.Errorf("read the kernel log: %w", err)
	}
	stop := context.AfterFunc(ctx, func() { _ = f.SetReadDeadline(time.Now()) })
	defer stop()
	err = readKmsg(f, each)
	if ctx.Err() != nil {
		err = nil
	}
	return errors.Join(err, f.Close())
}

func readKmsg(f *os.File, each func(Line)) error {
	buf := make([]byte, 8192) // one record: at most 1024 bytes of text, escaped
	for {
		n, err := f.Read(buf)
		switch {
		case errors.Is(err, unix.EPIPE): // overwritten while it was read: go on with the oldest
			continue
		case err != nil:
			return fmt.Errorf("read the kernel log: %w", err)
		}
		if l, ok := parseKmsg(buf[:n]); ok {
			each(l)
		}
	}
}

// parseKmsg leaves out what userspace wrote: only the kernel may testify against itself.
func parseKmsg(record []byte) (Line, bool) {
	l, _, kernel, _ := Record(record)
	if !kernel {
		return Line{}, false
	}
	return l, true
}

// Record reads "priority,sequence,microseconds,flags[,...];text\n", as /dev/kmsg and the
// network console have it, and says whether the kernel wrote it itself.
func Record(record []byte) (l Line, seq uint64, kernel, ok bool) {
	head, rest, ok := bytes.Cut(record, []byte(";"))
	fields := strings.Split(string(head), ",")
	if !ok || len(fields) < 4 {
		return l, 0, false, false
	}
	priority, err1 := strconv.ParseUint(fields[0], 10, 32)
	seq, err2 := strconv.ParseUint(fields[1], 10, 64)
	usec, err3 := strconv.ParseUint(fields[2], 10, 53)
	if err1 != nil || err2 != nil || err3 != nil {
		return l, 0, false, false
	}
	text, _, _ := bytes.Cut(rest, []byte("\n"))
	l = Line{Since: time.Duration(usec) * time.Microsecond, Level: int(priority & 7), Text: string(text)}
	return l, seq, priority>>3 == 0, true // facility 0 is the kernel
}

// Dumped reads a line as the kernel dumps its log: "<4>[   12.345678] text". The
// level may be missing.
func Dumped(line string) Line {
	if rest, ok := strings.CutPrefix(line, "<"); ok {
		if number, text, ok := strings.Cut(rest, ">"); ok {
			if level, err := strconv.Atoi(number); err == nil {
				return Line{Since: stamped(text), Level: level & 7, Text: text}
			}
		}
	}
	return Line{Since: stamped(line), Text: line}
}

// stamped is the time in "[   12.345678] text", 0 if there is none.
func stamped(text string) time.Duration {
	stamp := strings.Trim(stampPattern().FindString(text), "[] ")
	seconds, err := strconv.ParseFloat(stamp, 64)
	if err != nil {
		return 0
	}
	return time.Duration(seconds * float64(time.Second))
}

// Tainted reads what the kernel thinks of itself.
func (k Kmsg) Tainted() (Taint, error) {
	data, err := safefile.ReadFile("/proc/sys/kernel/tainted")
	if err != nil {
		return 0, fmt.Errorf("read the kernel's taint flags: %w", err)
	}
	flags, err := strconv.ParseUint(strings.TrimSpace(string(data)), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("read the kernel's taint flags: %w", err)
	}
	return Taint(flags), nil
}
