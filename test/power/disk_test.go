package power

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

const (
	diskSize = 1 << 30
	block    = 4096
	sector   = 512
)

// blocks are what a disk holds, by their numbers; those that are not there are
// zero. The bytes of a block never change, a write puts others in their place: so
// a copy of the map is a copy of the disk.
type blocks map[int64][]byte

// formatted is an empty ext4.
func formatted(t *testing.T) blocks {
	t.Helper()
	path := filepath.Join(t.TempDir(), "disk")
	check(t, os.WriteFile(path, nil, 0o600))
	check(t, os.Truncate(path, diskSize))
	if out, err := exec.Command("mkfs.ext4", "-q", "-F", path).CombinedOutput(); err != nil {
		t.Fatalf("mkfs.ext4: %v: %s", err, out)
	}
	f, err := os.Open(path)
	check(t, err)
	defer f.Close()
	holds, zero := blocks{}, make([]byte, block)
	for at := range int64(diskSize / block) {
		data := make([]byte, block)
		_, err := f.ReadAt(data, at*block)
		check(t, err)
		if !bytes.Equal(data, zero) {
			holds[at] = data
		}
	}
	return holds
}

// put writes a part of a block.
func (b blocks) put(at int64, data []byte) {
	changed := make([]byte, block)
	copy(changed, b[at/block])
	copy(changed[at%block:], data)
	b[at/block] = changed
}

// write is one thing that a disk was told: to write a part of a block, or without
// data to keep all that was written before.
type write struct {
	at   int64
	data []byte
}

// Disk remembers all that it was told, so that its power can be cut afterwards, at
// any place.
type Disk struct {
	mu     sync.Mutex // guards what follows
	before blocks     // when the disk was made
	now    blocks
	log    []write
}

func newDisk(holds blocks) *Disk { return &Disk{before: holds, now: maps.Clone(holds)} }

func (d *Disk) read(at int64, size int) []byte {
	d.mu.Lock()
	defer d.mu.Unlock()
	out := make([]byte, size)
	for done := 0; done < size; {
		from := (at + int64(done)) % block
		n := min(size-done, int(block-from))
		if have := d.now[(at+int64(done))/block]; have != nil {
			copy(out[done:done+n], have[from:])
		}
		done += n
	}
	return out
}

func (d *Disk) write(at int64, data []byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for len(data) > 0 {
		n := min(len(data), int(block-at%block))
		w := write{at, bytes.Clone(data[:n])}
		d.log = append(d.log, w)
		d.now.put(w.at, w.data)
		at, data = at+int64(n), data[n:]
	}
}

func (d *Disk) flush() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.log = append(d.log, write{})
}

// told is how much the disk was told so far.
func (d *Disk) told() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.log)
}

// cut is what the disk holds if its power went when it had been told that much:
// all up to the last flush, and of what came after it whatever chance has left, by
// blocks or by sectors.
func (d *Disk) cut(told int, random *rand.Rand) blocks {
	d.mu.Lock()
	defer d.mu.Unlock()
	kept := 0
	for i, w := range d.log[:told] {
		if w.data == nil {
			kept = i
		}
	}
	holds := maps.Clone(d.before)
	for _, w := range d.log[:kept] {
		if w.data != nil {
			holds.put(w.at, w.data)
		}
	}
	share, unit := []float64{0, 1, random.Float64()}[random.IntN(3)], []int{block, sector}[random.IntN(2)]
	for _, w := range d.log[kept:told] {
		for i := 0; i < len(w.data); i += unit {
			if random.Float64() < share {
				holds.put(w.at+int64(i), w.data[i:min(i+unit, len(w.data))])
			}
		}
	}
	return holds
}
