package compare

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/unit"
)

// settledMount is how long a manual mount must have existed. Jobs and containers make younger ones.
const settledMount = 30 * time.Second

// passing matches the places of the kernel's file systems, of logins and of containers.
var passing = lazy.Regexp(`^/(proc|sys|dev|home|var/tmp|var/lib/(machines|lxc|lxd|incus|schroot|mock))/`)

// withoutUnit are the mount points that systemd sets up before it has units, and never makes one for.
var withoutUnit = []string{"/run", "/run/lock"}

var unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

// mountPoints returns the type of the file system at each mount point, as systemd sees it.
func (h *Host) mountPoints() (map[string]string, error) {
	text, err := safefile.ReadFile(filepath.Join(h.Root, "proc/1/mountinfo"))
	if err != nil {
		return nil, fmt.Errorf("list mounts: %w", err)
	}
	types := map[string]string{}
	for line := range strings.Lines(string(text)) {
		left, right, _ := strings.Cut(line, " - ")
		kind, _, _ := strings.Cut(right, " ")
		if f := strings.Fields(left); len(f) > 4 && types[unescape.Replace(f[4])] != "autofs" {
			types[unescape.Replace(f[4])] = kind
		}
	}
	return types, nil
}

// mounts returns the file systems that somebody mounted by hand. The caller compares those that are configured.
func (h *Host) mounts(ctx context.Context) (all []Entry, err error) {
	if h.Ask == nil {
		return nil, nil
	}
	types, err := h.mountPoints()
	if err != nil {
		return nil, err
	}
	var places []string
	for where, kind := range types {
		automatic := kind == "squashfs" || kind == "overlay" || kind == "nsfs" || strings.HasPrefix(kind, "fuse")
		for up := where; up != "/" && up != "."; up = filepath.Dir(up) {
			automatic = automatic || types[up] == "autofs"
		}
		if !automatic && where != "/" && !slices.Contains(withoutUnit, where) && !passing().MatchString(where+"/") && !h.Managed(where) {
			places = append(places, where)
		}
	}
	slices.Sort(places)
	units, err := unit.Describe(ctx, h.Ask, places[:min(len(places), maxEntries)]) // systemctl takes a mount point for its unit
	for _, u := range units {
		if u.Where != "" && u.File == "" && u.Active && u.Age >= settledMount {
			all = append(all, Entry{Kind: Mount, Name: u.Where, ThisBoot: true})
		}
	}
	return all, err
}

func (h *Host) missingMounts(_ context.Context, wanted []Entry) ([]Entry, error) {
	types, err := h.mountPoints()
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(wanted, func(e Entry) bool { return types[e.Name] != "" }), nil
}
