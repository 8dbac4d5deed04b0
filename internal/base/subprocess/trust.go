package subprocess

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/afloat-project/afloat/internal/base/safefile"
)

// Check returns an error if this process is root, and another user could replace a program.
// It accepts this process's own program, and a missing one, which the start reports.
func Check(program string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	if path, err := exec.LookPath(program); err == nil {
		program = path
	} else if !strings.Contains(program, "/") {
		return nil
	}
	err := safefile.Trusted(program)
	if !errors.Is(err, safefile.ErrForeign) {
		return nil
	}
	if own, _ := os.Executable(); program == own || program == Self() {
		return nil
	}
	return fmt.Errorf("refusing to run %s as root: %w", program, err)
}

// Self returns a path of this process's program, which stays valid when an update replaces the file.
func Self() string { return fmt.Sprintf("/proc/%d/exe", os.Getpid()) }

// Restart replaces this process by a new start of its program, and returns only if that fails. It uses the
// program's path and not Self, because the process would otherwise be named "exe".
func Restart() error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	return syscall.Exec(program, os.Args, os.Environ())
}

// User is the identity with which a program runs.
type User struct {
	UID, GID uint32
	Groups   []uint32
	// Capabilities are the numbers of its ambient capabilities.
	Capabilities []uintptr
}

// attributes returns the settings of the new process. It takes on its user before it changes its
// directory, and before any program reads its environment.
func (c Command) attributes() *syscall.SysProcAttr {
	a := &syscall.SysProcAttr{Setpgid: c.Mode == Group || c.Mode == Contained, Setsid: c.Mode == Detached, Cloneflags: c.Namespaces}
	if c.Mode == Contained {
		a.Pdeathsig = syscall.SIGKILL
	}
	if u := c.User; u != nil {
		a.Credential, a.AmbientCaps = &syscall.Credential{Uid: u.UID, Gid: u.GID, Groups: u.Groups}, u.Capabilities
		a.Setpgid, a.Setsid = false, true // a new session has no terminal into which the user could type
	}
	return a
}

// check applies Check to a program that keeps root's rights.
func (c Command) check() error {
	unprivileged := c.User != nil && c.User.UID != 0
	if unprivileged || c.AnyOwner {
		return nil
	}
	program := c.Args[0]
	if strings.Contains(program, "/") && !filepath.IsAbs(program) && c.Dir != "" {
		program = c.Dir + "/" + program
	}
	return Check(program)
}
