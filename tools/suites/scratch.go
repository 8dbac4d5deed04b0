package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// makeScratch creates a step's TMPDIR. Its name is short, because a socket's path has at most 107 bytes.
func makeScratch() (string, error) {
	base, err := filepath.Abs(os.TempDir())
	if err == nil {
		base, err = filepath.EvalSymlinks(base) // as the mount table names it
	}
	if err != nil {
		return "", err
	}
	for n := 0; ; n++ {
		dir := filepath.Join(base, fmt.Sprint("s", n))
		err := os.Mkdir(dir, 0o700)
		if err == nil {
			return dir, os.Chmod(dir, os.ModeSticky|0o777) // tests run programs as other users
		}
		if !errors.Is(err, os.ErrExist) {
			return "", err
		}
	}
}

var mountEscapes = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

type mount struct{ device, target string }

// mountsIn returns the mounts in dir, the newest first.
func mountsIn(dir string) (mounts []mount, err error) {
	text, err := os.ReadFile("/proc/self/mounts")
	for line := range strings.Lines(string(text)) {
		fields := strings.Split(line, " ")
		if target := mountEscapes.Replace(fields[1]); strings.HasPrefix(target+"/", dir+"/") {
			mounts = append(mounts, mount{fields[0], target})
		}
	}
	slices.Reverse(mounts)
	return mounts, err
}

// thawImages thaws the disk images that are mounted in dir. A process that writes to a frozen one cannot be killed.
func thawImages(dir string) error {
	mounts, err := mountsIn(dir)
	for _, m := range mounts {
		if strings.HasPrefix(m.device, "/dev/loop") {
			_ = exec.Command("fsfreeze", "--unfreeze", m.target).Run() // it fails if the image is not frozen
		}
	}
	return err
}

// removeScratch deletes nothing until all mounts in dir are gone, because a bind mount leads to other files.
func removeScratch(dir string) error {
	mounts, err := mountsIn(dir)
	if err != nil {
		return err
	}
	for _, m := range mounts {
		if err := unix.Unmount(m.target, unix.MNT_DETACH); err != nil {
			return fmt.Errorf("unmount %s: %w", m.target, err)
		}
	}
	return os.RemoveAll(dir)
}
