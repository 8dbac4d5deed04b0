// Package scratchtest puts the temporary files of tests in memory, where creating and syncing them costs much less.
package scratchtest

import (
	"flag"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

const (
	memory = "/dev/shm"
	// minFree keeps a container's small /dev/shm out of use.
	minFree = 2 << 30
)

// InMemory sets TMPDIR for a run with -short, unless it is set or there is no room. Call it in TestMain.
//
// It does not suit every package: afloat ignores some files below /dev, and the builder's sandbox hides them.
func InMemory() {
	flag.Parse()
	var fs unix.Statfs_t
	if !testing.Short() || os.Getenv("TMPDIR") != "" || unix.Statfs(memory, &fs) != nil {
		return
	}
	hasRoom := fs.Type == unix.TMPFS_MAGIC && fs.Bavail*uint64(fs.Bsize) >= minFree
	if hasRoom && fs.Flags&unix.ST_NOEXEC == 0 && unix.Access(memory, unix.W_OK) == nil {
		_ = os.Setenv("TMPDIR", memory) // the name is valid
	}
}
