package doctor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/api"
)

// Disk looks at the disk with a folder. One who asks is answered at a time, and
// leaves it to others for a while: everybody may ask, and the store needs it more.
type Disk struct {
	dir string
	one chan struct{} // held by the one who looks
}

// NewDisk looks at the disk with that folder.
func NewDisk(dir string) *Disk { return &Disk{dir, make(chan struct{}, 1)} }

const (
	syncs = 20
	// spared is how many times what a look took is left to others.
	spared = 3
	// sparedMost keeps a disk that has answered again from looking as if it did not.
	sparedMost = time.Second
	// block is what a file system writes at least.
	block = 4096
)

// Look measures. A disk that does not answer before ctx ends has that as its failure.
func (d *Disk) Look(ctx context.Context) api.Disk {
	silent := api.Disk{Dir: d.dir, Failure: "the disk is not responding"}
	select {
	case d.one <- struct{}{}:
	case <-ctx.Done():
		return silent
	}
	found := make(chan api.Disk, 1) // it may come when nobody waits any more
	go func() {
		begun := time.Now()
		found <- look(ctx, d.dir)
		time.AfterFunc(min(spared*time.Since(begun), sparedMost), func() { <-d.one })
	}()
	select {
	case v := <-found:
		return v
	case <-ctx.Done():
		return silent
	}
}

func look(ctx context.Context, dir string) api.Disk {
	v := api.Disk{Dir: dir}
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil {
		v.Failure = fmt.Sprintf("%s: %v", dir, err)
		return v
	}
	size := uint64(fs.Bsize)
	v.Size, v.Free, v.FreeFiles, v.Lost = fs.Blocks*size, fs.Bavail*size, fs.Ffree, lostWith(int64(fs.Type))
	if fs.Files == 0 { // it has no such limit
		v.FreeFiles = fs.Blocks
	}
	took, err := syncTimes(ctx, dir)
	if err != nil {
		v.Failure = err.Error()
		return v
	}
	v.SyncS, v.WorstS = took[len(took)/2].Seconds(), took[len(took)-1].Seconds()
	return v
}

// lostWith is what takes the files of such a file system along.
func lostWith(kind int64) string {
	switch kind {
	case unix.TMPFS_MAGIC, unix.RAMFS_MAGIC:
		return "the next boot"
	case unix.OVERLAYFS_SUPER_MAGIC:
		return "the container"
	}
	return ""
}

// syncTimes are how long synced writes take, the shortest first. Nobody ever sees the file.
func syncTimes(ctx context.Context, dir string) (took []time.Duration, err error) {
	f, err := os.CreateTemp(dir, ".doctor-*")
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if err := os.Remove(f.Name()); err != nil {
		return nil, err
	}
	data := make([]byte, block)
	for range syncs {
		begun := time.Now()
		_, err := f.Write(data)
		if err = errors.Join(err, f.Sync()); err != nil {
			return nil, fmt.Errorf("write to %s: %w", dir, err)
		}
		if took = append(took, time.Since(begun)); ctx.Err() != nil {
			break
		}
	}
	slices.Sort(took)
	return took, nil
}
