package probe

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/afloat-project/afloat/internal/base/safefile"
)

// An undo writes new files with the old content. A service that has run since before the update maps the deleted ones,
// and would count as stale although its code is that on disk. So the host notes what each installation replaces.

// restoredFile is a cache in the state directory. Without it, such a service is merely restarted.
const restoredFile = "restored-code.json"

// replacedCode is the content of that file.
type replacedCode struct {
	Files    []oldFile          `json:"files,omitempty"`
	Packages map[string]absence `json:"packages,omitempty"`
}

// oldFile is a mapped file as it was before an installation.
type oldFile struct {
	Package string `json:"package"`
	Path    string `json:"path"`
	Inode   string `json:"inode"`
	Sum     string `json:"sum"`
	// Twin is the identity of the file with the same content that an undo has put at Path, or "".
	Twin string `json:"twin,omitempty"`
}

// absence is the time for which a package had another version.
type absence struct {
	// Before is when the old version had been installed, and Left when its update began.
	Before time.Time `json:"before,omitzero"`
	Left   time.Time `json:"left"`
	// Undoing and Back are the start and the end of the undo.
	Undoing time.Time `json:"undoing,omitzero"`
	Back    time.Time `json:"back,omitzero"`
}

// restoredCache keeps the file between two changes of it. Another process may write it.
type restoredCache struct {
	mu         sync.Mutex
	dir, stamp string
	code       replacedCode
}

// KeepIn names the agent's state directory.
func (h *Host) KeepIn(state string) {
	h.restored.mu.Lock()
	defer h.restored.mu.Unlock()
	h.restored.dir = state
}

// load returns the file's content, which the caller must not change, and its path.
func (c *restoredCache) load() (replacedCode, string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.dir == "" {
		return replacedCode{}, ""
	}
	path := filepath.Join(c.dir, restoredFile)
	if _, stamp := identityOf(path); stamp != c.stamp {
		c.stamp, c.code = stamp, replacedCode{}
		if data, err := safefile.ReadFile(path); err != nil || json.Unmarshal(data, &c.code) != nil {
			c.code = replacedCode{}
		}
	}
	return c.code, path
}

// identityOf returns a file's inode, and a text that no later file at its path has. Both are "" for a missing file.
func identityOf(path string) (inode, identity string) {
	info, err := os.Stat(path)
	if err != nil {
		return "", ""
	}
	stat := info.Sys().(*syscall.Stat_t)
	inode = strconv.FormatUint(stat.Ino, 10)
	return inode, inode + " " + strconv.FormatInt(stat.Ctim.Nano(), 10) + " " + strconv.FormatInt(info.Size(), 10)
}

// sumOf returns "" for a file that cannot be read, or is too large.
func sumOf(path string) string {
	const limit = 512 << 20
	file, err := safefile.Open(path)
	if err != nil {
		return ""
	}
	defer file.Close()
	sum := sha256.New()
	if n, err := io.Copy(sum, io.LimitReader(file, limit)); err != nil || n == limit {
		return ""
	}
	return hex.EncodeToString(sum.Sum(nil))
}

// TrackChange calls change, which installs or undoes some packages, and notes what it replaces or restores.
func (h *Host) TrackChange(packages []string, undo bool, change func() error) error {
	code, path := h.restored.load()
	if path == "" {
		return change()
	}
	code = replacedCode{slices.Clone(code.Files), maps.Collect(maps.All(code.Packages))}
	// The file on disk may have got the inode of an earlier version.
	code.Files = slices.DeleteFunc(code.Files, func(f oldFile) bool {
		inode, _ := identityOf(filepath.Join(h.Root, f.Path))
		return inode == f.Inode
	})
	if !undo {
		h.noteInstallation(&code, packages)
	}
	save := func() {
		if safefile.ReplaceJSON(path, code, "", 0o600) != nil { // the disk may be full
			_ = os.Remove(path)
		}
	}
	save()
	began := time.Now()
	err := change()
	if undo && err == nil {
		h.noteUndo(&code, packages, began)
		save()
	}
	return err
}

// noteInstallation goes by the last description of the services, and forgets what none of them needs any more.
func (h *Host) noteInstallation(code *replacedCode, packages []string) {
	c := &h.survey
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.installed == nil {
		*code = replacedCode{}
		return
	}
	code.Files = slices.DeleteFunc(code.Files, func(f oldFile) bool { return !c.inodes[f.Inode] })
	maps.DeleteFunc(code.Packages, func(_ string, a absence) bool { return a.Left.Before(bootedAt()) })
	for path, owners := range c.owners {
		i := slices.IndexFunc(owners, func(name string) bool { return slices.Contains(packages, name) })
		if i < 0 {
			continue
		}
		inode, _ := identityOf(filepath.Join(h.Root, path))
		if sum := sumOf(filepath.Join(h.Root, path)); sum != "" {
			code.Files = append(code.Files, oldFile{Package: owners[i], Path: path, Inode: inode, Sum: sum})
		}
	}
	for _, name := range packages {
		a := code.Packages[name]
		if stillBack := !a.Back.IsZero() && !c.installed[name].After(a.Back); !stillBack {
			a = absence{Before: c.installed[name], Left: time.Now()}
		}
		code.Packages[name] = absence{Before: a.Before, Left: a.Left}
	}
}

func (h *Host) noteUndo(code *replacedCode, packages []string, began time.Time) {
	for i, f := range code.Files {
		if path := filepath.Join(h.Root, f.Path); slices.Contains(packages, f.Package) && sumOf(path) == f.Sum {
			_, code.Files[i].Twin = identityOf(path)
		}
	}
	for _, name := range packages {
		if a, left := code.Packages[name]; left && a.Back.IsZero() {
			a.Undoing, a.Back = began, time.Now()
			code.Packages[name] = a
		} else { // it has gone back by a further version
			delete(code.Packages, name)
		}
	}
}

// isRestored reports whether a deleted file has the content of the one that is at its path now.
func (h *Host) isRestored(path, inode string) bool {
	code, _ := h.restored.load()
	return slices.ContainsFunc(code.Files, func(f oldFile) bool {
		if f.Path != path || f.Inode != inode || f.Twin == "" {
			return false
		}
		_, identity := identityOf(filepath.Join(h.Root, path))
		return identity == f.Twin
	})
}

// withoutAbsences returns the times at which packages were installed, as they count for a service that has started at some time.
func (code replacedCode) withoutAbsences(installed map[string]time.Time, started time.Time) map[string]time.Time {
	installed = maps.Clone(installed)
	for name, a := range code.Packages {
		at := installed[name]
		byUndo := !at.Before(a.Undoing.Add(-time.Second)) && !at.After(a.Back) // rpm has whole seconds
		if byUndo && !a.Back.IsZero() && started.Before(a.Left) {
			installed[name] = a.Before
		}
	}
	return installed
}
