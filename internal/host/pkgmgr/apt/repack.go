package apt

import (
	"archive/tar"
	"context"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/klauspost/compress/gzip"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/model/packages"
)

const maxControlFile = 8 << 20

var (
	// statusFields are the fields of dpkg's database that a package's control file must not have.
	statusFields = lazy.Regexp(`(?m)^(Status|Conffiles|Config-Version|Triggers-Pending|Triggers-Awaited):.*\n( .*\n)*`)
	conffileLine = lazy.Regexp(`(?m)^ (/.*) ([0-9a-f]{32}|newconffile)((?: obsolete| remove-on-upgrade)*)$`)
	divertedLine = lazy.Regexp(`^(?:locally diverted|diverted by \S+) to: (.*)`)
)

// controlFiles returns the paths of an installed package's scripts and other control files, by name.
// Like "dpkg-query --control-path", it omits the two that belong to dpkg's database.
func (m manager) controlFiles(p packages.Package) (map[string]string, error) {
	dir := m.Path("var/lib/dpkg/info")
	names, err := safefile.Names(dir, math.MaxInt32)
	owner := p.Name
	if slices.Contains(names, qualified(p)+".list") { // it is "Multi-Arch: same"
		owner = qualified(p)
	}
	files := map[string]string{}
	for _, name := range names {
		kind, hasPrefix := strings.CutPrefix(name, owner+".")
		isOwn := hasPrefix && !strings.Contains(kind, ".") // python3.11.postinst is not python3's
		ofDatabase := kind == "list" || kind == "conffiles"
		if isOwn && !ofDatabase {
			files[kind] = path.Join(dir, name)
		}
	}
	return files, err
}

// statusOf returns an installed package's entry in dpkg's database. It asks for all entries, because Ask may remember that answer.
func (m manager) statusOf(ctx context.Context, p packages.Package) (string, error) {
	all, err := m.Ask(ctx, "dpkg-query", "--status")
	for stanza := range strings.SplitSeq(strings.TrimSpace(all), "\n\n") {
		if err == nil && strings.HasPrefix(stanza, "Package: "+p.Name+"\n") && fieldsOf(stanza)["Architecture"] == p.Arch {
			return stanza + "\n", nil
		}
	}
	return m.Ask(ctx, "dpkg-query", "--status", qualified(p)) // the whole may exceed the limit of output
}

// listingsOf returns the files of several installed packages from one call of dpkg-query, by qualified name.
// It returns nil if that fails, as when the output is too long.
func (m manager) listingsOf(ctx context.Context, pkgs []packages.Package) map[string]string {
	if len(pkgs) < 2 {
		return nil
	}
	out, err := m.Ask(ctx, "dpkg-query", append([]string{"--listfiles"}, each(pkgs, qualified)...)...)
	parts := strings.Split(out, "\n\n")
	if err != nil || len(parts) != len(pkgs) {
		return nil
	}
	listings := map[string]string{}
	for i, p := range pkgs {
		listings[qualified(p)] = parts[i]
	}
	return listings
}

func (m manager) listingOf(ctx context.Context, p packages.Package, listings map[string]string) (string, error) {
	if listing, known := listings[qualified(p)]; known {
		return listing, nil
	}
	return m.Ask(ctx, "dpkg-query", "--listfiles", qualified(p))
}

// repack writes a package file from the installed files of a package.
//
// dpkg-repack is rarely installed, and it packs edited configuration files as if the package had shipped
// them, so the update after a revert would overwrite them. repack leaves them out. dpkg then keeps both
// the file and the checksum that marks it as edited.
func (m manager) repack(ctx context.Context, out *os.File, p packages.Package, listings map[string]string) error {
	status, errStatus := m.statusOf(ctx, p)
	listing, errList := m.listingOf(ctx, p, listings)
	control, errControl := m.controlFiles(p)
	if err := errors.Join(errStatus, errList, errControl); err != nil {
		return err
	}
	c, err := m.contentsOf(listing, status)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "!<arch>\n%s2.0\n", arHeader("debian-binary", 4))
	if err != nil {
		return err
	}
	err = arMember(out, "control.tar.gz", func(w *tar.Writer) error {
		err := errors.Join(addText(w, "/control", statusFields().ReplaceAllString(status, "")), addText(w, "/conffiles", c.conffiles))
		for _, name := range slices.Sorted(maps.Keys(control)) {
			err = errors.Join(err, addFile(w, "/"+name, control[name], os.Stat, map[[2]uint64]string{}))
		}
		return err
	})
	if err != nil {
		return err
	}
	return arMember(out, "data.tar.gz", func(w *tar.Writer) error { return m.addContents(ctx, w, p.Name, c) })
}

// contents are the paths of an installed package.
type contents struct {
	files     []string
	source    map[string]string // where each path is on the host; absent if it is left out
	parents   map[string]bool
	conffiles string          // the control file of that name
	deleted   map[string]bool // for each of the conffiles, whether the administrator has deleted it
}

// contentsOf reads the output of dpkg-query --listfiles and --status.
func (m manager) contentsOf(listing, status string) (contents, error) {
	var files []string
	source, parents := map[string]string{}, map[string]bool{}
	for line := range strings.SplitSeq(listing, "\n") {
		if diverted := divertedLine().FindStringSubmatch(line); diverted != nil && len(files) > 0 {
			source[files[len(files)-1]] = m.Path(diverted[1])
		} else if strings.HasPrefix(line, "/") && line != "/." {
			files, source[line], parents[path.Dir(line)] = append(files, line), m.Path(line), true
		}
	}
	var conffiles string
	deleted := map[string]bool{}
	for _, c := range conffileLine().FindAllStringSubmatch(strings.Join(statusFields().FindAllString(status, -1), ""), -1) {
		sum, err := md5sum(source[c[1]])
		switch {
		case source[c[1]] == "" || c[3] != "" || err == nil && sum != c[2], errors.Is(err, safefile.ErrForeign):
			delete(source, c[1])
		case err != nil && !errors.Is(err, fs.ErrNotExist):
			return contents{}, err
		default:
			// dpkg does not restore a conffile that the administrator deleted, as long as the package has it.
			conffiles, deleted[c[1]] = conffiles+c[1]+"\n", err != nil
		}
	}
	return contents{files, source, parents, conffiles, deleted}, nil
}

func (m manager) addContents(ctx context.Context, w *tar.Writer, pkg string, c contents) error {
	// dpkg drops a package that has no path of its own. That of a metapackage is its documentation,
	// which minimal systems exclude, so an empty entry stands in for it.
	lacksDocs := func(name string) bool {
		if !strings.HasPrefix("/usr/share/doc/"+pkg+"/", name+"/") {
			return false
		}
		_, err := os.Lstat(c.source[name])
		return errors.Is(err, fs.ErrNotExist)
	}
	links := map[[2]uint64]string{}
	err := addFile(w, "/", m.Root, os.Stat, links)
	for _, name := range c.files {
		_, conffile := c.deleted[name]
		switch {
		case err != nil || ctx.Err() != nil:
			return errors.Join(err, ctx.Err())
		case c.source[name] == "":
		case lacksDocs(name) && c.parents[name]:
			err = w.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: "." + name, Mode: 0o755, ModTime: time.Now(), Format: tar.FormatGNU})
		case c.deleted[name] || lacksDocs(name):
			err = addText(w, name, "")
		case c.parents[name] || conffile: // /lib is a directory in the package and a link on the host
			err = addFile(w, name, c.source[name], os.Stat, links)
		default:
			err = addFile(w, name, c.source[name], os.Lstat, links)
		}
	}
	return err
}

func md5sum(path string) (string, error) {
	data, err := safefile.Bytes(path, maxControlFile)
	sum := md5.Sum(data)
	return hex.EncodeToString(sum[:]), err
}

func arHeader(name string, size int64) string {
	return fmt.Sprintf("%-16s%-12d%-6d%-6d%-8s%-10d`\n", name, 0, 0, 0, "100644", size)
}

// arMember appends a compressed tar archive to an ar archive.
func arMember(out *os.File, name string, fill func(*tar.Writer) error) error {
	header := int64(len(arHeader(name, 0)))
	start, err := out.Seek(header, io.SeekEnd)
	if err != nil {
		return err
	}
	compressed, _ := gzip.NewWriterLevel(out, gzip.BestSpeed) // the level is valid
	w := tar.NewWriter(compressed)
	if err := fill(w); err != nil {
		return err
	}
	if err := errors.Join(w.Close(), compressed.Close()); err != nil {
		return err
	}
	end, err := out.Seek(0, io.SeekCurrent)
	if err == nil {
		_, err = out.WriteAt([]byte(arHeader(name, end-start)), start-header)
	}
	if err == nil && end%2 == 1 {
		_, err = out.WriteString("\n")
	}
	return err
}

func addText(w *tar.Writer, name, text string) error {
	err := w.WriteHeader(&tar.Header{Name: "." + name, Mode: 0o644, Size: int64(len(text)), ModTime: time.Now(), Format: tar.FormatGNU})
	if err == nil {
		_, err = io.WriteString(w, text)
	}
	return err
}

// addFile adds a file of the host under a name. It skips a missing one, such as excluded documentation.
// links has the names of the files that were added, by device and inode.
func addFile(w *tar.Writer, name, path string, stat func(string) (fs.FileInfo, error), links map[[2]uint64]string) error {
	info, err := stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	var f *os.File
	if info.Mode().IsRegular() {
		f, err = safefile.Open(path)
		if errors.Is(err, safefile.ErrForeign) { // it is not the package's file
			return nil
		} else if err != nil {
			return err
		}
		defer f.Close()
		// The owner must be that of the content, even if a user has just replaced the file.
		if info, err = f.Stat(); err != nil {
			return err
		}
	}
	target, _ := os.Readlink(path) // it counts only for a symbolic link
	h, err := tar.FileInfoHeader(info, target)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	h.Name, h.Format, h.AccessTime, h.ChangeTime = "."+name, tar.FormatGNU, time.Time{}, time.Time{}
	if st, ok := info.Sys().(*syscall.Stat_t); ok && st.Nlink > 1 && h.Typeflag == tar.TypeReg && !strings.HasPrefix(name, "/etc/") {
		if inode := [2]uint64{st.Dev, st.Ino}; links[inode] == "" {
			links[inode] = h.Name
		} else {
			h.Typeflag, h.Linkname, h.Size = tar.TypeLink, links[inode], 0
		}
	}
	if err := w.WriteHeader(h); err != nil || h.Typeflag != tar.TypeReg {
		return err
	}
	_, err = io.Copy(w, f)
	return err
}
