package apt

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/model/packages"
)

func qualified(p packages.Package) string { return p.Name + ":" + p.Arch }

// verifyLine matches a line of dpkg --verify, unless it is about a conffile.
var verifyLine = lazy.Regexp(`(?m)^(?:missing  |\S{9})   (/.*?)(?: \([A-Z][a-z /]+\))?$`)

// differing returns the files of installed packages that are missing or changed. It ignores
// configuration files, and the paths that dpkg is told not to install.
func (m manager) differing(ctx context.Context, pkgs []packages.Package) ([]string, error) {
	pkgs = slices.DeleteFunc(slices.Clone(pkgs), m.replaceableByUsers)
	if len(pkgs) == 0 {
		return nil, nil
	}
	out, err := m.Ask(ctx, "dpkg", append([]string{"--verify", "--verify-format=rpm"}, each(pkgs, qualified)...)...)
	if err != nil && (out == "" || ctx.Err() != nil) {
		return nil, fmt.Errorf("verify the installed files: %w", err)
	}
	var paths []string
	for _, match := range verifyLine().FindAllStringSubmatch(out, -1) {
		paths = append(paths, match[1])
	}
	return slices.DeleteFunc(paths, m.excluded()), nil
}

// checkedFile matches the path in a line of a package's md5sums or conffiles.
var checkedFile = lazy.Regexp(`(?m)^(?:[0-9a-f]{32}  |/)(.+)$`)

// replaceableByUsers reports whether a package has a file in another user's directory. dpkg --verify
// would follow a link in its place, and wait for ever on a FIFO.
func (m manager) replaceableByUsers(p packages.Package) bool {
	dirs := map[string]bool{}
	for _, name := range []string{p.Name + ".md5sums", p.Name + ".conffiles", qualified(p) + ".md5sums", qualified(p) + ".conffiles"} {
		list, _ := safefile.Bytes(m.Path("var/lib/dpkg/info/"+name), maxControlFile) // a package has at most two of them
		for _, match := range checkedFile().FindAllSubmatch(list, -1) {
			dirs[filepath.Dir(m.Path(string(match[1])))] = true
		}
	}
	for dir := range dirs {
		if errors.Is(safefile.Trusted(dir), safefile.ErrForeign) {
			return true
		}
	}
	return false
}

var filterLine = lazy.Regexp(`(?m)^\s*path-(include|exclude)[=\s]\s*["']?(.*?)["']?\s*$`)

// excluded returns a function that applies dpkg's path-exclude and path-include settings. The last match counts.
func (m manager) excluded() func(path string) bool {
	var patterns []*regexp.Regexp
	var excludes []bool
	parts, _ := filepath.Glob(m.Path("etc/dpkg/dpkg.cfg.d/*")) // the pattern is valid
	for _, file := range append(parts, m.Path("etc/dpkg/dpkg.cfg")) {
		text, _ := safefile.Bytes(file, maxControlFile) // without it, more files are compared
		for _, match := range filterLine().FindAllStringSubmatch(string(text), -1) {
			glob := strings.NewReplacer(`\*`, ".*", `\?`, ".", `\[!`, "[^", `\[`, "[", `\]`, "]").Replace(regexp.QuoteMeta(match[2]))
			if pattern, err := regexp.Compile("^" + glob + "$"); err == nil {
				patterns, excludes = append(patterns, pattern), append(excludes, match[1] == "exclude")
			}
		}
	}
	return func(path string) bool {
		for i, pattern := range slices.Backward(patterns) {
			if pattern.MatchString(path) {
				return excludes[i]
			}
		}
		return false
	}
}

// maxDiffered limits pkgmgr.Transaction.Differed.
const maxDiffered = 5000

// summarize replaces the deepest paths with their directories until few enough are left.
func summarize(paths []string) []string {
	for depth := 16; len(paths) > maxDiffered && depth > 1; depth-- {
		for i, p := range paths {
			if parts := strings.SplitAfterN(p, "/", depth+1); len(parts) > depth {
				paths[i] = strings.Join(parts[:depth], "")
			}
		}
		slices.Sort(paths)
		paths = slices.Compact(paths)
	}
	return paths
}

// covers reports whether a result of summarize includes a file.
func covers(summary []string, file string) bool {
	return slices.ContainsFunc(summary, func(entry string) bool {
		return entry == file || strings.HasSuffix(entry, "/") && strings.HasPrefix(file, entry)
	})
}

// contentsLine matches a line of dpkg-deb --contents, unless it is about a directory.
var contentsLine = lazy.Regexp(`(?m)^[^d\n].*? \d\d:\d\d (?:\./)?(.*?)(?: -> .*| link to .*)?$`)

// shipped returns the files and links in a package file of the cache.
func (m manager) shipped(ctx context.Context, file string) ([]string, error) {
	out, err := m.Ask(ctx, "dpkg-deb", "--contents", m.Cache.Path(file))
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", file, err)
	}
	var paths []string
	for _, match := range contentsLine().FindAllStringSubmatch(out, -1) {
		if name, err := strconv.Unquote(`"` + strings.ReplaceAll(match[1], `"`, `\"`) + `"`); err == nil { // tar escapes as C does
			paths = append(paths, "/"+name)
		}
	}
	return paths, nil
}

// owned returns the paths that dpkg attributes to installed packages.
func (m manager) owned(ctx context.Context, pkgs ...packages.Package) (map[string]bool, error) {
	paths := map[string]bool{}
	for _, p := range pkgs {
		out, err := m.Ask(ctx, "dpkg-query", "--listfiles", qualified(p))
		if err != nil {
			return nil, fmt.Errorf("list the files of %s: %w", p.Name, err)
		}
		for line := range strings.SplitSeq(out, "\n") {
			paths[line] = true
		}
	}
	return paths, nil
}

// damaged returns the restored packages whose files are not back, and those files. successors are
// the new versions that are still installed, and differed is what was not as shipped before the update.
//
// dpkg does not unpack a file that an installed package replaces, and drops it from the list that
// --verify goes by. Removing the replacing package then deletes the file.
func (m manager) damaged(ctx context.Context, restored []target, successors []packages.Package, differed []string) (bad []target, lost []string, err error) {
	taken, err := m.owned(ctx, successors...)
	if err != nil {
		return nil, nil, err
	}
	var pkgs []packages.Package
	for _, t := range restored {
		pkgs = append(pkgs, t.Package)
	}
	differing, err := m.differing(ctx, pkgs)
	if err != nil {
		return nil, nil, err
	}
	differing = slices.DeleteFunc(differing, func(file string) bool { return covers(differed, file) })
	excluded := m.excluded()
	for _, t := range restored {
		owned, err := m.owned(ctx, t.Package)
		if err != nil {
			return nil, nil, err
		}
		files := slices.DeleteFunc(slices.Clone(differing), func(file string) bool { return !owned[file] })
		if m.Cache.Has(t.file) { // otherwise the package was never changed
			shipped, err := m.shipped(ctx, t.file)
			if err != nil {
				return nil, nil, err
			}
			for _, file := range shipped {
				// A conffile that moved to another package stays there, or stays deleted.
				if owned[file] || excluded(file) || strings.HasPrefix(file, "/etc/") {
					continue
				}
				if _, err := os.Lstat(m.Path(file)); taken[file] || errors.Is(err, fs.ErrNotExist) {
					files = append(files, file)
				}
			}
		}
		if len(files) > 0 {
			bad, lost = append(bad, t), append(lost, files...)
		}
	}
	return bad, lost, nil
}
