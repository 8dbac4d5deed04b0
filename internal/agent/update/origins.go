package update

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/base/subprocess"
	"github.com/afloat-project/afloat/internal/host/pkgdb"
	"github.com/afloat-project/afloat/internal/host/unit"
)

// origins asks systemd for a service's files, and dpkg or rpm for their packages.
type origins struct {
	*unit.Systemd
	database pkgdb.Database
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
	maps, _ := safefile.Bytes(fmt.Sprintf("/proc/%d/maps", f.PID), maxMaps)
	text := string(maps)
	for _, program := range f.Programs {
		if subprocess.Check(program) != nil { // ldd may run parts of it
			continue
		}
		linked, _ := o.Ask(ctx, "ldd", program) // fails for a script or a static program
		text += "\n" + linked
	}
	return o.owners(ctx, f.Own), o.owners(ctx, f.Programs), o.owners(ctx, strings.Fields(text))
}

// owners returns the packages that have the regular files among some words.
func (o origins) owners(ctx context.Context, words []string) (names []string) {
	words = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(words))), func(w string) bool { return !filepath.IsAbs(w) })
	owners, _ := o.database.Owners(ctx, words[:min(len(words), maxFiles)]) // a part of the answer is still a guess
	for _, of := range owners {
		names = append(names, of...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}
