package update

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// origins asks systemd for a service's files, and dpkg or rpm for their packages.
type origins struct {
	*unit.Systemd
	format packages.Format
}

// Limits of what is read about one service.
const (
	maxMaps  = 16 << 20 // bytes
	maxFiles = 1000
)

func (o origins) Of(ctx context.Context, service string) (own, programs, libraries []string) {
	f, err := o.Files(ctx, service)
	if err != nil {
		return nil, nil, nil
	}
	// A service that keeps exiting may have no process, so ldd names its libraries too.
	maps, _ := input.Bytes(fmt.Sprintf("/proc/%d/maps", f.PID), maxMaps)
	text := string(maps)
	for _, program := range f.Programs {
		linked, _ := o.Ask(ctx, "ldd", program) // fails for a script or a static program
		text += "\n" + linked
	}
	return o.owners(ctx, f.Own), o.owners(ctx, f.Programs), o.owners(ctx, strings.Fields(text))
}

// owners returns the packages that have the regular files among some words.
func (o origins) owners(ctx context.Context, words []string) (names []string) {
	files := spellings(words)
	if len(files) == 0 {
		return nil
	}
	if o.format == packages.RPM {
		out, _ := o.Ask(ctx, "rpm", append([]string{"--query", "--queryformat", `%{NAME}: /\n`, "--file"}, files...)...)
		return parseOwners(out)
	}
	out, _ := o.Ask(ctx, "dpkg-query", append([]string{"--search"}, files...)...) // both fail if any file has no package
	return parseOwners(out)
}

// spellings returns the paths by which a package database may know some files: with and without
// symbolic links, and with and without /usr.
func spellings(words []string) (files []string) {
	for _, path := range slices.Compact(slices.Sorted(slices.Values(words))) {
		if info, err := os.Stat(path); !filepath.IsAbs(path) || err != nil || !info.Mode().IsRegular() {
			continue
		}
		resolved, err := filepath.EvalSymlinks(path)
		if files = append(files, path); err == nil {
			files = append(files, resolved, strings.TrimPrefix(resolved, "/usr"))
		}
	}
	files = slices.Compact(slices.Sorted(slices.Values(files)))
	return files[:min(len(files), maxFiles)]
}

// parseOwners reads lines such as "libc6:amd64, libc6:i386: /path".
func parseOwners(text string) (names []string) {
	for line := range strings.Lines(text) {
		owners, _, found := strings.Cut(line, ": /")
		for owner := range strings.SplitSeq(owners, ", ") {
			if name, _, _ := strings.Cut(owner, ":"); found && packages.CheckName(name) == nil && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return names
}
