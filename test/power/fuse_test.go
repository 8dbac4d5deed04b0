package power

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// What the kernel and a file system outside of it tell each other, as far as one
// file needs it: include/uapi/linux/fuse.h.
const (
	fuseGetattr = 3
	fuseOpen    = 14
	fuseRead    = 15
	fuseWrite   = 16
	fuseRelease = 18
	fuseFsync   = 20
	fuseFlush   = 25
	fuseInit    = 26
	fuseForget  = 2

	fuseMajor, fuseMinor = 7, 31
	fuseBigWrites        = 1 << 5
	fuseMaxPages         = 1 << 22
	fuseDirect           = 1 // the kernel keeps no copy of the file

	maxWrite = 256 << 10
)

type fuseIn struct {
	Len, Opcode   uint32
	Unique, Node  uint64
	UID, GID, PID uint32
	_             uint32
}

type fuseOut struct {
	Len    uint32
	Error  int32
	Unique uint64
}

// fuseIO begins a read and a write.
type fuseIO struct {
	Handle, Offset uint64
	Size, _        uint32
	_              uint64
	_, _           uint32
}

type fuseInited struct {
	Major, Minor, ReadAhead, Flags uint32
	Background, Congestion         uint16
	MaxWrite, TimeGran             uint32
	MaxPages, _                    uint16
	_                              [8]uint32
}

type fuseAttr struct {
	Valid        uint64
	_            [2]uint32
	Inode, Size  uint64
	Blocks       uint64
	_            [3]uint64
	_            [3]uint32
	Mode, Links  uint32
	_            [3]uint32
	BlockSize, _ uint32
}

// serve answers the kernel's requests for the disk, one after the other, until
// nobody has the file open or mounted any more, or until the process that was to
// mount it has ended without that.
func (d *Disk) serve(device *os.File, ended <-chan struct{}) error {
	defer device.Close()
	request := make([]byte, maxWrite+4096)
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for {
		n, err := device.Read(request)
		switch {
		case errors.Is(err, unix.EINTR), errors.Is(err, unix.ENOENT): // the request was taken back
			continue
		case errors.Is(err, unix.EPERM): // it is not mounted yet
			select {
			case <-tick.C:
				continue
			case <-ended:
				return nil
			}
		case errors.Is(err, unix.ENODEV), errors.Is(err, unix.ECONNABORTED):
			return nil
		case err != nil:
			return fmt.Errorf("read request: %w", err)
		}
		var in fuseIn
		size, err := binary.Decode(request[:n], binary.NativeEndian, &in)
		if err != nil {
			return fmt.Errorf("read request: %w", err)
		}
		if in.Opcode == fuseForget {
			continue
		}
		body, failure := d.answer(in.Opcode, request[size:n])
		if err := reply(device, in.Unique, body, failure); err != nil {
			return err
		}
	}
}

func reply(device *os.File, unique uint64, body []byte, failure unix.Errno) error {
	var out bytes.Buffer
	head := fuseOut{Len: uint32(binary.Size(fuseOut{}) + len(body)), Error: -int32(failure), Unique: unique}
	if err := binary.Write(&out, binary.NativeEndian, head); err != nil {
		return err
	}
	out.Write(body)
	if _, err := device.Write(out.Bytes()); err != nil && !errors.Is(err, unix.ENOENT) {
		return fmt.Errorf("answer request: %w", err)
	}
	return nil
}

func (d *Disk) answer(opcode uint32, body []byte) ([]byte, unix.Errno) {
	switch opcode {
	case fuseInit:
		return encode(fuseInited{Major: fuseMajor, Minor: fuseMinor, Flags: fuseBigWrites | fuseMaxPages,
			Background: 16, Congestion: 12, MaxWrite: maxWrite, TimeGran: 1, MaxPages: maxWrite / 4096})
	case fuseGetattr:
		return encode(fuseAttr{Inode: 1, Size: diskSize, Blocks: diskSize / 512, Mode: unix.S_IFREG | 0o600, Links: 1, BlockSize: block})
	case fuseOpen:
		return encode(struct {
			Handle   uint64
			Flags, _ uint32
		}{Flags: fuseDirect})
	case fuseRead, fuseWrite:
		var io fuseIO
		n, err := binary.Decode(body, binary.NativeEndian, &io)
		if err != nil {
			return nil, unix.EINVAL
		}
		if opcode == fuseRead {
			return d.read(int64(io.Offset), int(io.Size)), 0
		}
		d.write(int64(io.Offset), body[n:])
		return encode([2]uint32{io.Size})
	case fuseFsync:
		d.flush()
		return nil, 0
	case fuseFlush, fuseRelease:
		return nil, 0
	}
	return nil, unix.ENOSYS
}

func encode(v any) ([]byte, unix.Errno) {
	var out bytes.Buffer
	if err := binary.Write(&out, binary.NativeEndian, v); err != nil {
		return nil, unix.EIO
	}
	return out.Bytes(), 0
}
