package update

import (
	"context"
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/ordering"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/pkgdb"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// unmergedSuffixes end the names under which dpkg, ucf and rpm save the new version of an edited file.
var unmergedSuffixes = []string{".dpkg-dist", ".ucf-dist", ".rpmnew"}

const (
	// maxWalked bounds the search in /etc.
	maxWalked = 100_000
	// sameUpdate is how far apart the times of a file and of its package's installation may be.
	sameUpdate = time.Hour
)

// leftFile is an unmerged file, with the update that left it. Release is "" if that is unknown.
type leftFile struct {
	packages.Unmerged
	// Changed is the file's status change time. Its modification time is that of the package's build.
	Changed int64 `json:"changed"`
}

func (u *Updater) unmergedRecord() string { return filepath.Join(u.State, "unmerged-files.json") }

// unmerged returns the configuration files that updates have left. A later update of the package
// would hide which one did, so the first finding is kept for as long as the file is.
func (u *Updater) unmerged(ctx context.Context, s pkgmgr.Surveyor, format packages.Format, present []pkgmgr.Present) (all []packages.Unmerged) {
	var known []leftFile
	text, _ := safefile.Bytes(u.unmergedRecord(), input.MaxSettings)
	_ = json.Unmarshal(text, &known) // without the record, the files are examined again
	found := findLeftFiles(u.Root)
	for i := range found {
		f := &found[i]
		at := slices.IndexFunc(known, func(k leftFile) bool { return k.Path == f.Path })
		if at >= 0 && known[at].Changed == f.Changed {
			*f = known[at]
		} else if err := u.attribute(ctx, f, s, format, present); err != nil {
			u.Log.Warn("cannot find the update that left a configuration file", "file", f.Path, "err", err)
			f.Changed = 0 // the next listing tries again
		}
		if at >= 0 && known[at].Security { // a later version of the file still has the fix
			f.Release, f.Security = known[at].Release, true
		}
		if f.Release != "" {
			all = append(all, f.Unmerged)
		}
	}
	if !slices.Equal(found, known) {
		text, _ = json.Marshal(found) // strings and numbers always encode
		if err := safefile.Replace(u.unmergedRecord(), text, 0o600); err != nil {
			u.Log.Warn("cannot record the unmerged configuration files", "err", err)
		}
	}
	return all
}

// findLeftFiles returns the newest unmerged files in /etc, sorted by path.
func findLeftFiles(root string) (found []leftFile) {
	walked := 0
	_ = fs.WalkDir(os.DirFS(root), "etc", func(name string, e fs.DirEntry, err error) error { // it skips what it cannot read
		if walked++; walked > maxWalked {
			return fs.SkipAll
		}
		if err == nil && e.IsDir() && e.Name() == ".git" { // etckeeper's
			return fs.SkipDir
		}
		var st syscall.Stat_t
		reportable := slices.Contains(unmergedSuffixes, filepath.Ext(name)) && packages.Printable(name) == name
		if err == nil && reportable && syscall.Lstat(filepath.Join(root, name), &st) == nil {
			found = append(found, leftFile{packages.Unmerged{Path: "/" + name}, st.Ctim.Sec})
		}
		return nil
	})
	ordering.Sort(found, func(a, b leftFile) int { return int(b.Changed - a.Changed) })
	found = found[:min(len(found), packages.MaxNotes)]
	ordering.Sort(found, func(a, b leftFile) int { return strings.Compare(a.Path, b.Path) })
	return found
}

// attribute finds the update that left a file, if that was the last one of its package.
func (u *Updater) attribute(ctx context.Context, f *leftFile, s pkgmgr.Surveyor, format packages.Format, present []pkgmgr.Present) error {
	if u.Ask == nil {
		return nil
	}
	database, edited := pkgdb.Database{Root: u.Root, Format: format, Ask: u.Ask}, strings.TrimSuffix(f.Path, filepath.Ext(f.Path))
	owners, err := database.Owners(ctx, []string{edited})
	if err != nil {
		return err
	}
	changed := time.Unix(f.Changed, 0)
	installed, err := database.InstalledSince(ctx, changed.Add(-sameUpdate))
	if err != nil {
		return err
	}
	for _, p := range present {
		at, recent := installed[p.Name]
		installedWithFile := recent && at.Sub(changed) < sameUpdate
		if installedWithFile && (slices.Contains(owners[edited], p.Name) || u.ucfOwner(edited) == p.Name) {
			secured, err := s.FromSecurity(ctx, []string{p.Name})
			f.Release, f.Security = p.Release, len(secured) > 0
			return err
		}
	}
	return nil
}

// ucfOwner returns the package that manages a file with ucf, or "". dpkg does not know such files.
func (u *Updater) ucfOwner(path string) string {
	registry, _ := safefile.Bytes(filepath.Join(u.Root, "var/lib/ucf/registry"), input.MaxSettings) // absent without ucf
	for line := range strings.Lines(string(registry)) {
		if f := strings.Fields(line); len(f) == 2 && f[1] == path {
			return f[0]
		}
	}
	return ""
}

// unmergedStamp changes when an administrator deletes one of the reported files.
func (u *Updater) unmergedStamp() (stamp string) {
	for i, in := 0, u.Pending().Installed; in != nil && i < len(in.Unmerged); i++ {
		if _, err := os.Lstat(filepath.Join(u.Root, in.Unmerged[i].Path)); err != nil {
			stamp += in.Unmerged[i].Path
		}
	}
	return stamp
}
