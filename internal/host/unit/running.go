package unit

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/model/software"
)

// Limits of what is read of a program's configuration.
const (
	maxConfigFile  = 8 << 20  // bytes, of one file
	maxConfig      = 32 << 20 // bytes, of all
	maxConfigFiles = 1000     // in one directory
)

var realGroup = lazy.Regexp(`(?m)^Gid:\t(\d{1,10})`)

// Running describes the process for the table of software. Its Read opens only files that no other user can change.
// For another user's process, they must also be readable by all or by its group, because that process chooses the paths.
func (p Process) Running(root string) software.Running {
	files := configFiles{root: root, onlyPublic: int64(p.UID) != int64(os.Geteuid()), left: maxConfig, group: unknownUser}
	if match := realGroup().FindStringSubmatch(p.file("status")); match != nil {
		files.group, _ = strconv.ParseUint(match[1], 10, 64) // digits
	}
	return software.Running{Program: p.Program, Args: strings.Fields(strings.Join(p.Arguments(), " ")), Read: files.read, Variable: p.variable}
}

func (p Process) variable(name string) string {
	for entry := range strings.SplitSeq(p.file("environ"), "\x00") {
		if value, found := strings.CutPrefix(entry, name+"="); found {
			return value
		}
	}
	return ""
}

type configFiles struct {
	root       string
	onlyPublic bool
	group      uint64
	left       int64 // bytes
}

func (c *configFiles) read(pattern string) (texts []string, ok bool) {
	const wildcards = "*?["
	dir, base := filepath.Split(filepath.Join(c.root, pattern))
	if strings.ContainsAny(filepath.Dir(pattern), wildcards) {
		return nil, false
	}
	names := []string{base}
	if strings.ContainsAny(base, wildcards) {
		listed, err := safefile.Names(dir, maxConfigFiles)
		if err != nil || len(listed) == maxConfigFiles {
			return nil, false
		}
		names = slices.DeleteFunc(listed, func(name string) bool {
			matches, err := filepath.Match(base, name)
			return err == nil && !matches
		})
		slices.Sort(names)
	}
	for _, name := range names {
		path := filepath.Join(dir, name)
		if !c.mayRead(path) {
			continue
		}
		if text, err := safefile.Bytes(path, min(maxConfigFile, c.left)); err == nil {
			texts, c.left = append(texts, string(text)), c.left-int64(len(text))
		}
	}
	return texts, len(texts) == len(names)
}

func (c *configFiles) mayRead(path string) bool {
	if c.left <= 0 || safefile.Trusted(path) != nil {
		return false
	}
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return false
	}
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return false
	}
	const read, search = 4, 1
	public := c.permits(info, read)
	for public && path != "/" {
		path = filepath.Dir(path)
		info, err = os.Stat(path)
		public = err == nil && c.permits(info, search)
	}
	return public || !c.onlyPublic
}

// permits reports whether the process has a permission on one of root's files.
func (c *configFiles) permits(info os.FileInfo, permission os.FileMode) bool {
	if stat, ok := info.Sys().(*syscall.Stat_t); ok && uint64(stat.Gid) == c.group {
		permission <<= 3
	}
	return info.Mode()&permission != 0
}
