package safefile

import (
	"fmt"
	"os"
	"slices"
	"sync"

	"golang.org/x/sys/unix"
)

// ids are users and groups.
type ids struct{ users, groups []uint32 }

// privileged returns the IDs that have this process's rights in any case.
var privileged = sync.OnceValue(func() ids {
	all := ids{[]uint32{0, uint32(os.Geteuid())}, []uint32{0, uint32(os.Getegid())}}
	// Write access to these is as good as root. Older Debian installations give /usr/local to the
	// group staff, and in a user namespace root's files have another owner.
	for _, dir := range []string{"/", "/etc", "/usr", "/usr/bin", "/usr/local/bin"} {
		var stat unix.Stat_t
		if unix.Stat(dir, &stat) != nil {
			continue
		}
		all.users = append(all.users, stat.Uid)
		if stat.Mode&unix.S_IWGRP != 0 {
			all.groups = append(all.groups, stat.Gid)
		}
	}
	return all
})

func (w *walk) trusts(uid uint32) bool {
	return slices.Contains(privileged().users, uid) || slices.Contains(w.users, uid)
}

// judge notes who controls the current file. In a sticky directory, such as /tmp, other users can
// add files but not replace them, so each file's own owner decides.
func (w *walk) judge() {
	if w.foreign != nil {
		return
	}
	sticky := w.is(unix.S_IFDIR) && w.stat.Mode&unix.S_ISVTX != 0
	w.shared = w.stat.Mode&unix.S_IWOTH != 0 || w.stat.Mode&unix.S_IWGRP != 0 && !w.trustsGroup()
	switch {
	case !w.trusts(w.stat.Uid) && !w.ofKernel():
		w.foreign = fmt.Errorf("%w: %s belongs to user %d", ErrForeign, w.path, w.stat.Uid)
	case w.shared && !sticky:
		w.foreign = w.writableByOthers()
	}
}

// addedByOthers reports whether another user could have created or linked a file in the current directory.
func (w *walk) addedByOthers(file unix.Stat_t) bool {
	return w.shared && (!w.trusts(file.Uid) || file.Nlink > 1)
}

func (w *walk) writableByOthers() error {
	return fmt.Errorf("%w: %s is writable by group or others", ErrForeign, w.path)
}

// trustsGroup reports whether the group's permissions reach only trusted users. With an access
// control list, they stand for all of its entries.
func (w *walk) trustsGroup() bool {
	_, noList := unix.Getxattr(w.path, "system.posix_acl_access", nil)
	return noList != nil && slices.Contains(privileged().groups, w.stat.Gid)
}

// ofKernel reports whether the current file is in /sys, or is /proc itself. In an unprivileged
// container, those belong to the user nobody.
func (w *walk) ofKernel() bool {
	const procRootInode = 1
	kind := w.filesystem()
	return kind == unix.SYSFS_MAGIC || kind == unix.PROC_SUPER_MAGIC && w.stat.Ino == procRootInode
}

func (w *walk) filesystem() int64 {
	var stat unix.Statfs_t
	_ = unix.Fstatfs(w.fd, &stat) // the type stays unknown
	return stat.Type
}
