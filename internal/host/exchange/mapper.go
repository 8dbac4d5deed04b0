package exchange

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/safefile"
)

// mapper speaks with device-mapper, by the ioctls of its control device.
type mapper struct {
	ioctl func(request uint, buffer []byte) error
	close func() error
}

// target is one line of a device's table: which target maps these sectors, and how.
type target struct {
	Start  uint64 `json:"start"`
	Length uint64 `json:"length"`
	Type   string `json:"type"`
	Params string `json:"params"`
}

// state is what a device is.
type state struct {
	dev       uint64 // its number
	suspended bool
	waiting   bool // a table is loaded that it does not use yet
	readOnly  bool
}

// openMapper fails with os.ErrNotExist on a host without device-mapper.
func openMapper(dev string) (*mapper, error) {
	f, err := safefile.OpenFile(filepath.Join(dev, unix.DM_DIR, unix.DM_CONTROL_NODE), os.O_RDWR, 0)
	if err != nil {
		return nil, fmt.Errorf("open device-mapper: %w", err)
	}
	return &mapper{close: f.Close, ioctl: func(request uint, buffer []byte) error {
		for {
			_, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), uintptr(request), uintptr(unsafe.Pointer(&buffer[0])))
			if errno == 0 {
				return nil
			}
			if errno != unix.EINTR {
				return errno
			}
		}
	}}, nil
}

// Sizes of a request: its head, and one line of a table before its parameters.
const (
	headSize = unix.SizeofDmIoctl
	lineSize = unix.SizeofDmTargetSpec
	mostData = 16 << 20
)

// call sends a request about a device, and returns the head and data of the answer.
func (m *mapper) call(request uint, name string, flags, event uint32, lines int, data []byte) (*unix.DmIoctl, []byte, error) {
	if len(name) >= unix.DM_NAME_LEN {
		return nil, nil, fmt.Errorf("device name %.40q... is too long", name)
	}
	for size := max(len(data), 16<<10); ; size *= 4 {
		buffer := make([]byte, headSize+size)
		head := (*unix.DmIoctl)(unsafe.Pointer(&buffer[0]))
		head.Version = [3]uint32{unix.DM_VERSION_MAJOR}
		head.Data_size, head.Data_start = uint32(len(buffer)), headSize
		head.Flags, head.Event_nr, head.Target_count = flags, event, uint32(lines)
		copy(head.Name[:], name)
		copy(buffer[headSize:], data)
		if err := m.ioctl(request, buffer); err != nil {
			return nil, nil, err
		}
		if head.Flags&unix.DM_BUFFER_FULL_FLAG == 0 {
			if head.Data_start > uint32(len(buffer)) {
				return nil, nil, errors.New("invalid response from device-mapper")
			}
			return head, buffer[head.Data_start:], nil
		}
		if size > mostData {
			return nil, nil, errors.New("the response from device-mapper is too large")
		}
	}
}

// quiet keeps udev's rules from looking into a device that is only there on the way: the
// upper half of the number tells them so, see dmsetup(8) on udevflags.
const quiet = 0x3f<<16 | 1

// do is a call whose answer is of no interest.
func (m *mapper) do(what string, request uint, name string, flags, event uint32) error {
	if _, _, err := m.call(request, name, flags, event, 0, nil); err != nil {
		return fmt.Errorf("%s device %s: %w", what, name, err)
	}
	return nil
}

// make makes a device without a table, unless it is there.
func (m *mapper) make(name string) error {
	if _, _, err := m.table(name); !isAbsent(err) {
		return err
	}
	return m.do("make", unix.DM_DEV_CREATE, name, 0, quiet)
}

func isAbsent(err error) bool { return errors.Is(err, unix.ENXIO) }

// remove takes a device away, at once or when its last user is done; one that is not there is no error.
func (m *mapper) remove(name string) error {
	err := m.do("remove", unix.DM_DEV_REMOVE, name, unix.DM_DEFERRED_REMOVE, quiet)
	if isAbsent(err) {
		return nil
	}
	return err
}

// clear drops the table that a device does not use yet.
func (m *mapper) clear(name string) error {
	return m.do("clear the inactive table of", unix.DM_TABLE_CLEAR, name, 0, 0)
}

// suspend lets a device finish what it has begun, and makes the rest wait.
func (m *mapper) suspend(name string) error {
	return m.do("suspend", unix.DM_DEV_SUSPEND, name, unix.DM_SUSPEND_FLAG|unix.DM_SKIP_LOCKFS_FLAG, 0)
}

// resume has a device use the table that was loaded last: what it has begun is finished by
// the one before. Between both the kernel suspends it by itself.
func (m *mapper) resume(name string, event uint32) error {
	return m.do("resume", unix.DM_DEV_SUSPEND, name, unix.DM_SKIP_LOCKFS_FLAG, event)
}

// load gives a device its next table, which it does not use yet.
func (m *mapper) load(name string, table []target, readOnly bool) error {
	var flags uint32
	if readOnly {
		flags = unix.DM_READONLY_FLAG
	}
	if _, _, err := m.call(unix.DM_TABLE_LOAD, name, flags, 0, len(table), encode(table)); err != nil {
		return fmt.Errorf("load table of device %s: %w (see dmesg on the host)", name, err)
	}
	return nil
}

// use gives a device a table, and has it use that.
func (m *mapper) use(name string, table []target, readOnly bool, event uint32) error {
	if err := m.load(name, table, readOnly); err != nil {
		return err
	}
	return m.resume(name, event)
}

// encode is a table as the kernel reads it: each line says how far away the next one is.
func encode(table []target) []byte {
	var out []byte
	for _, t := range table {
		size := (lineSize + len(t.Params) + 1 + 7) &^ 7
		line := make([]byte, size)
		binary.NativeEndian.PutUint64(line, t.Start)
		binary.NativeEndian.PutUint64(line[8:], t.Length)
		binary.NativeEndian.PutUint32(line[20:], uint32(size))
		copy(line[24:lineSize-1], t.Type)
		copy(line[lineSize:], t.Params)
		out = append(out, line...)
	}
	return out
}

// table is what a device uses now.
func (m *mapper) table(name string) (state, []target, error) {
	head, data, err := m.call(unix.DM_TABLE_STATUS, name, unix.DM_STATUS_TABLE_FLAG, 0, 0, nil)
	if err != nil {
		return state{}, nil, fmt.Errorf("read table of device %s: %w", name, err)
	}
	s := state{
		dev: head.Dev, suspended: head.Flags&unix.DM_SUSPEND_FLAG != 0,
		waiting: head.Flags&unix.DM_INACTIVE_PRESENT_FLAG != 0, readOnly: head.Flags&unix.DM_READONLY_FLAG != 0,
	}
	table, err := decode(data, int(head.Target_count))
	return s, table, err
}

// decode reads a table as the kernel writes it: each line says where the next one begins.
func decode(data []byte, lines int) ([]target, error) {
	var table []target
	for at := 0; len(table) < lines; {
		if at < 0 || at > len(data)-lineSize {
			return nil, errors.New("read table: truncated response from device-mapper")
		}
		line := data[at:]
		params, _, ended := bytes.Cut(line[lineSize:], []byte{0})
		if !ended {
			return nil, errors.New("read table: truncated response from device-mapper")
		}
		table = append(table, target{
			Start: binary.NativeEndian.Uint64(line), Length: binary.NativeEndian.Uint64(line[8:]),
			Type: unix.ByteSliceToString(line[24:lineSize]), Params: string(params),
		})
		at = int(binary.NativeEndian.Uint32(line[20:]))
	}
	return table, nil
}

// names lists all devices.
func (m *mapper) names() ([]string, error) {
	_, data, err := m.call(unix.DM_LIST_DEVICES, "", 0, 0, 0, nil)
	if err != nil {
		return nil, fmt.Errorf("list device-mapper devices: %w", err)
	}
	const name = 12 // after the device's number and the way to the next one
	var names []string
	for len(data) > name && binary.NativeEndian.Uint64(data) != 0 {
		names = append(names, unix.ByteSliceToString(data[name:]))
		next := binary.NativeEndian.Uint32(data[8:])
		if next == 0 || int(next) > len(data) {
			break
		}
		data = data[next:]
	}
	return names, nil
}

// below lists the numbers of the devices that a device is on.
func (m *mapper) below(name string) ([]uint64, error) {
	_, data, err := m.call(unix.DM_TABLE_DEPS, name, 0, 0, 0, nil)
	if err != nil {
		return nil, fmt.Errorf("list the dependencies of device %s: %w", name, err)
	}
	n := int(binary.NativeEndian.Uint32(data))
	if n > (len(data)-8)/8 {
		return nil, fmt.Errorf("list the dependencies of device %s: truncated response from device-mapper", name)
	}
	numbers := make([]uint64, n)
	for i := range numbers {
		numbers[i] = binary.NativeEndian.Uint64(data[8+8*i:])
	}
	return numbers, nil
}
