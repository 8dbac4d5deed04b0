package update

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
)

// Limits of a stamp. A host that exceeds them gets no proof by a test.
const (
	maxStamped     = 50000
	maxStampedSize = 4 << 20 // bytes, of a file whose content counts
)

// byproduct matches the files that the package manager writes beside those of packages.
var byproduct = lazy.Regexp(`\.(dpkg-\w+|ucf-\w+|rpmnew|rpmsave)$|/ld\.so\.cache$`)

// Stamp returns a text that differs between two moments of an update if someone else has added, removed or edited a
// file at or below some paths. It returns "" if it cannot tell. So a deployment that breaks a configuration and repairs
// it does not pass for the update's doing.
//
// The files of the update's own packages do not count, unless they were modified after it was prepared. A package
// manager gives them the time of their build.
func (u *Updater) Stamp(ctx context.Context, of converge.InstalledSet, paths []string) string {
	t, err := u.store.get(of.Tx)
	if err != nil {
		return ""
	}
	s := stamper{root: u.Root, since: u.store.prepared(of.Tx), lines: map[string]string{}, visited: map[string]bool{}}
	for _, path := range paths {
		s.add(filepath.Clean(path))
		s.addDir(filepath.Clean(path))
	}
	if len(s.visited) > maxStamped {
		return ""
	}
	database, _ := u.Database()
	owners, err := database.Owners(ctx, s.unpacked)
	if err != nil {
		return ""
	}
	var lines []string
	for path, line := range s.lines {
		if !changesAny(t.Transaction, owners[path]) {
			lines = append(lines, path+"\x00"+line)
		}
	}
	slices.Sort(lines)
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", lines))
	return hex.EncodeToString(sum[:16])
}

// stamper describes files. It opens only those that have changed since a time.
type stamper struct {
	root  string
	since time.Time
	// lines has the description of each file, and unpacked the files that are new but look old.
	lines    map[string]string
	unpacked []string
	visited  map[string]bool
}

// add follows links, because a deployment often switches one, or edits a file behind it.
func (s *stamper) add(path string) {
	if s.visited[path] || len(s.visited) > maxStamped {
		return
	}
	s.visited[path] = true
	file := visible(filepath.Join(s.root, path))
	info, err := os.Lstat(file)
	if err != nil || isVolatile(path) || byproduct().MatchString(path) {
		return
	}
	switch {
	case info.Mode()&fs.ModeSymlink != 0:
		s.addLink(path, file)
	case info.IsDir():
		names, _ := safefile.Names(file, maxStamped+1) // one that cannot be listed has no files in either stamp
		for _, name := range names {
			s.add(filepath.Join(path, name))
		}
	case info.Mode().IsRegular():
		s.addFile(path, file, info)
	}
}

// addDir records a directory that a complaint names, which someone may create or open up. Those below it come and go with packages.
func (s *stamper) addDir(path string) {
	info, err := os.Lstat(visible(filepath.Join(s.root, path)))
	if err != nil || !info.IsDir() {
		return
	}
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		s.lines[path] = fmt.Sprintf("%v %d %d", info.Mode(), stat.Uid, stat.Gid)
	}
}

// addLink does not enter the directories of packages, to which /etc/alternatives leads.
func (s *stamper) addLink(path, file string) {
	target, _ := os.Readlink(file) // it may just have gone
	s.lines[path] = target
	if !filepath.IsAbs(target) {
		target = filepath.Join(filepath.Dir(path), target)
	}
	if !packagedDir().MatchString(target) {
		s.add(filepath.Clean(target))
	}
}

var packagedDir = lazy.Regexp(`^/(usr/)?(s?bin|lib\w*|share|include|src)(/|$)`)

func (s *stamper) addFile(path, file string, info fs.FileInfo) {
	s.lines[path] = ""
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok || time.Unix(stat.Ctim.Unix()).Before(s.since) {
		return
	}
	if info.ModTime().Before(s.since) {
		s.unpacked = append(s.unpacked, path)
	}
	// A package's script may write the same content in every trial.
	content, err := safefile.Bytes(file, maxStampedSize)
	if err != nil {
		content = fmt.Append(nil, info.Size(), stat.Ctim)
	}
	s.lines[path] = fmt.Sprintf("%x %v %d %d", sha256.Sum256(content), info.Mode(), stat.Uid, stat.Gid)
}
