package probe

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	systemd "github.com/afloat-project/afloat/internal/host/unit"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

var (
	// deletedCode matches a line of /proc/PID/maps: addresses, rights, offset, device, inode, path.
	deletedCode = lazy.Regexp(`(?m)^\S+ ..x. \S+ \S+ (\S+) +(/.*) \(deleted\)$`)
	// scratch matches memory that only has a file's name, O_TMPFILE files, and directories for temporary files.
	scratch = lazy.Regexp(`^/(memfd:|SYSV|anon_hugepage|\[|dev/|run/)|/#[0-9]+$|/\.?(tmp|temp|cache)/`)
	// systemCode matches the directories that only package managers and administrators write to.
	systemCode = lazy.Regexp(`^(/usr(/local)?)?/(s?bin|lib(32|64|x32|exec)?)/`)
	// libraryVersion matches the version in libssl.so.3.0.7 and libc-2.31.so.
	libraryVersion = lazy.Regexp(`(-[0-9]+(\.[0-9]+)+)?\.so(\.[0-9]+)*$`)
)

// replaced returns the first file that a process runs code from and that an update has replaced, or "".
// dir is the process's directory in /proc. The search stops at end.
func (h *Host) replaced(dir, maps string, end time.Time) string {
	if !strings.Contains(maps, " (deleted)") { // much cheaper than the pattern
		return ""
	}
	root := filepath.Join(dir, "root") // the process may have its own mounts, and the agent's sandbox hides some
	if _, err := os.Stat(root); err != nil {
		root = h.Root
	}
	program, _ := os.Readlink(filepath.Join(dir, "exe")) // the process may have ended
	for _, m := range deletedCode().FindAllStringSubmatch(maps, -1) {
		if time.Now().After(end) {
			break
		}
		file := systemd.InstalledName(m[2])
		if h.isRestored(file, m[1]) {
			continue
		}
		if !scratch().MatchString(file) && (updated(root, file, program == m[2]+" (deleted)") || root != h.Root && updated(h.Root, file, false)) {
			return file
		}
	}
	return ""
}

// updated tells an update from a program that unpacks a library, loads it and deletes it. A restart
// would change nothing for the latter. An update leaves a successor, or removes installed code.
func updated(root, file string, isProgram bool) bool {
	path := filepath.Join(root, file)
	dir, err := os.Stat(filepath.Dir(path))
	if err == nil && dir.Mode()&fs.ModeSticky != 0 { // a shared temporary directory
		return false
	}
	if isProgram || systemCode().MatchString(file) && (err != nil || dir.Sys().(*syscall.Stat_t).Uid == 0) {
		return true
	}
	stem := func(name string) string { return libraryVersion().ReplaceAllString(name, ".so") }
	siblings, _ := os.ReadDir(filepath.Dir(path)) // it may be gone too
	return slices.ContainsFunc(siblings, func(s fs.DirEntry) bool { return stem(s.Name()) == stem(filepath.Base(file)) })
}
