// Package pkgdb asks dpkg's or rpm's database which package has a file, and when packages were installed.
package pkgdb

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// Database is the package database of a host. With an empty Format, it knows no package.
type Database struct {
	Root   string
	Format packages.Format
	Ask    boot.Runner
}

// FormatOf returns the format of the packages that apt or dnf manages below a root, or "".
func FormatOf(root string) packages.Format {
	has := func(name string) bool {
		info, err := os.Stat(filepath.Join(root, name))
		return err == nil && info.Size() > 0
	}
	switch {
	case has("var/lib/dpkg/status") && has("usr/bin/apt-get"):
		return packages.Deb
	case has("usr/bin/dnf"):
		return packages.RPM
	}
	return ""
}

// batch is the number of files in one query. Longer paths than maxPath, which a user can map, would
// make its command line too long.
const batch, maxPath = 500, 1024

// Owners returns the binary packages of each regular file that has any.
func (d Database) Owners(ctx context.Context, files []string) (map[string][]string, error) {
	asked := map[string][]string{}
	var paths []string
	for _, file := range files {
		asked[file] = d.spellings(file)
		paths = append(paths, asked[file]...)
	}
	owners, byFile := d.OwnersOfPaths(ctx, paths), map[string][]string{}
	for file, spellings := range asked {
		var names []string
		for _, path := range spellings {
			names = append(names, owners[path]...)
		}
		if slices.Sort(names); len(names) > 0 {
			byFile[file] = slices.Compact(names)
		}
	}
	return byFile, ctx.Err()
}

// OwnersOfPaths returns the binary packages that list each absolute path, which must have no wildcard. It does not look at the files.
func (d Database) OwnersOfPaths(ctx context.Context, paths []string) map[string][]string {
	owners := map[string][]string{}
	paths = slices.DeleteFunc(slices.Sorted(slices.Values(paths)), func(path string) bool { return len(path) > maxPath })
	for some := range slices.Chunk(slices.Compact(paths), batch) {
		// Both programs fail if any file has no package, so only the context tells that an answer is incomplete.
		switch d.Format {
		case packages.RPM:
			d.askRPM(ctx, some, owners)
		case packages.Deb:
			d.askDpkg(ctx, some, owners)
		}
	}
	return owners
}

// spellings returns the paths by which the database may know a file: with and without symbolic
// links, and with and without /usr.
func (d Database) spellings(file string) []string {
	info, err := os.Stat(filepath.Join(d.Root, file))
	if err != nil || !filepath.IsAbs(file) || !info.Mode().IsRegular() || strings.ContainsAny(file, "*?[\\\n") {
		return nil
	}
	resolved, err := filepath.EvalSymlinks(file)
	if err != nil {
		return []string{file}
	}
	return []string{file, resolved, strings.TrimPrefix(resolved, "/usr")}
}

// askDpkg reads lines such as "libc6:amd64, libc6:i386: /path".
func (d Database) askDpkg(ctx context.Context, paths []string, owners map[string][]string) {
	text, _ := d.Ask(ctx, "dpkg-query", append([]string{"--search"}, paths...)...)
	for line := range strings.Lines(text) {
		names, path, found := strings.Cut(strings.TrimSuffix(line, "\n"), ": /")
		for owner := range strings.SplitSeq(names, ", ") {
			if name, _, _ := strings.Cut(owner, ":"); found && packages.CheckName(name) == nil {
				owners["/"+path] = append(owners["/"+path], name)
			}
		}
	}
}

// askRPM puts a file that no package has after each path, because rpm does not say which one an answer is for.
func (d Database) askRPM(ctx context.Context, paths []string, owners map[string][]string) {
	const separator = "/proc/version"
	args := []string{"--query", "--queryformat", `%{NAME}\n`, "--file"}
	for _, path := range paths {
		args = append(args, path, separator)
	}
	text, _ := d.Ask(ctx, "rpm", args...)
	for line := range strings.Lines(text) {
		switch name := strings.TrimSpace(line); {
		case len(paths) == 0:
		case strings.Contains(line, " "+separator+" "):
			paths = paths[1:]
		case packages.CheckName(name) == nil:
			owners[paths[0]] = append(owners[paths[0]], name)
		}
	}
}

// InstalledSince returns the packages that were installed or updated after a time, and when.
func (d Database) InstalledSince(ctx context.Context, since time.Time) (map[string]time.Time, error) {
	times := map[string]time.Time{}
	note := func(name string, at time.Time) {
		if at.After(since) && at.After(times[name]) && time.Until(at) < time.Second { // a time in the future is from a wrong clock
			times[name] = at
		}
	}
	switch d.Format {
	case packages.Deb: // dpkg rewrites a package's list of files when it unpacks it
		entries, err := os.ReadDir(filepath.Join(d.Root, "var/lib/dpkg/info"))
		if err != nil {
			return nil, fmt.Errorf("list installed packages: %w", err)
		}
		for _, entry := range entries {
			name, isList := strings.CutSuffix(entry.Name(), ".list")
			if !isList {
				continue
			}
			if info, err := entry.Info(); err == nil {
				name, _, _ = strings.Cut(name, ":")
				note(name, info.ModTime())
			}
		}
	case packages.RPM:
		text, err := d.Ask(ctx, "rpm", "--query", "--all", "--nosignature", "--nodigest", "--queryformat", `%{NAME} %{INSTALLTIME}\n`)
		if err != nil {
			return nil, fmt.Errorf("list installed packages: %w", err)
		}
		for line := range strings.Lines(text) {
			name, number, _ := strings.Cut(strings.TrimSpace(line), " ")
			seconds, _ := strconv.ParseInt(number, 10, 64)
			note(name, time.Unix(seconds, 0))
		}
	}
	return times, nil
}
