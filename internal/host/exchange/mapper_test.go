package exchange

import (
	"encoding/binary"
	"slices"
	"strings"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// answering is a mapper whose kernel answers each request with this, and a full buffer
// before it if that is too small.
func answering(lines int, flags uint32, answer []byte) *mapper {
	return &mapper{ioctl: func(_ uint, buffer []byte) error {
		head := (*unix.DmIoctl)(unsafe.Pointer(&buffer[0]))
		head.Flags, head.Target_count = flags, uint32(lines)
		if len(answer) > len(buffer)-headSize {
			head.Flags |= unix.DM_BUFFER_FULL_FLAG
			return nil
		}
		clear(buffer[headSize:])
		copy(buffer[headSize:], answer)
		return nil
	}}
}

// reported is a table as the kernel reports it: lines count from the first one.
func reported(table []target) []byte {
	out := encode(table)
	for at := 0; at < len(out); {
		size := binary.NativeEndian.Uint32(out[at+20:])
		binary.NativeEndian.PutUint32(out[at+20:], uint32(at)+size)
		at += int(size)
	}
	return out
}

func TestTable(t *testing.T) {
	want := []target{
		{Length: 8, Type: "linear", Params: "8:16 0"},
		{Start: 8, Length: 1 << 40, Type: "sixteen-letters", Params: strings.Repeat("a long table ", 5000)},
		{Start: 8 + 1<<40, Length: 8, Type: "error"},
	}
	s, got, err := answering(len(want), unix.DM_SUSPEND_FLAG|unix.DM_READONLY_FLAG, reported(want)).table("disk")
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("%v, %d lines", err, len(got))
	}
	if !s.suspended || !s.readOnly || s.waiting {
		t.Errorf("state is %+v", s)
	}
	if _, _, err := answering(4, 0, reported(want)[:100]).table("disk"); err == nil {
		t.Error("a table that is cut off was read")
	}
	if _, _, err := answering(0, 0, nil).table(strings.Repeat("x", 200)); err == nil {
		t.Error("a name was cut off")
	}
}

func TestNames(t *testing.T) {
	entry := func(next uint32, name string) []byte {
		e := make([]byte, 32)
		binary.NativeEndian.PutUint64(e, 64768)
		binary.NativeEndian.PutUint32(e[8:], next)
		copy(e[12:], name)
		return e
	}
	got, err := answering(0, 0, append(entry(32, "vg-root"), entry(0, "disk")...)).names()
	if err != nil || !slices.Equal(got, []string{"vg-root", "disk"}) {
		t.Errorf("got %q, %v", got, err)
	}
	if got, err := answering(0, 0, nil).names(); err != nil || len(got) > 0 {
		t.Errorf("of no device: %q, %v", got, err)
	}
}

func TestBelow(t *testing.T) {
	answer := binary.NativeEndian.AppendUint64([]byte{2, 0, 0, 0, 0, 0, 0, 0}, 2065)
	answer = binary.NativeEndian.AppendUint64(answer, 2066)
	if got, err := answering(0, 0, answer).below("disk"); err != nil || !slices.Equal(got, []uint64{2065, 2066}) {
		t.Errorf("got %v, %v", got, err)
	}
	answer[3] = 1
	if got, err := answering(0, 0, answer).below("disk"); err == nil {
		t.Errorf("an answer that makes no sense gave %v", got)
	}
}

// TestClosedGate has the disks' properties, and covers all of the device.
func TestClosedGate(t *testing.T) {
	d := device{Disks: []uint64{2065, 2066}, Table: []target{{Length: 1000, Type: "lab"}, {Start: 1000, Length: 24, Type: "linear"}}}
	want := []target{
		{Length: 8, Type: "linear", Params: "8:17 0"}, {Start: 8, Length: 8, Type: "linear", Params: "8:18 0"}, {Start: 16, Length: 1008, Type: "error"},
	}
	if got := d.closed(); !slices.Equal(got, want) {
		t.Errorf("got %+v", got)
	}
	d.Table = []target{{Length: 8, Type: "lab"}}
	if got := d.closed(); !slices.Equal(got, []target{{Length: 8, Type: "error"}}) {
		t.Errorf("of a tiny device: %+v", got)
	}
}
