package probe

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/boot"
	systemd "github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/restart"
)

// Stale is a service that runs code which is no longer on the disk: an update has
// replaced it, and the service needs a restart to use the new one.
type Stale struct {
	Unit string `json:"unit"`
	File string `json:"file"`
}

func (s Stale) String() string {
	return s.Unit + " still runs the old version of " + s.File
}

// Stale looks at the processes of all services.
func (h *Host) Stale() ([]Stale, error) {
	all, err := systemd.Processes(h.Root)
	if err != nil {
		return nil, fmt.Errorf("find services that need a restart: %w", err)
	}
	var found []Stale
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if systemd.OfUser(name) || name == restart.Manager || strings.HasPrefix(name, boot.UnitPrefix) {
			continue
		}
		end := time.Now().Add(readLimit)
		for _, p := range systemd.WithoutJobs(all[name], 0) {
			if time.Now().After(end) {
				break
			}
			mapped, err := safefile.Bytes(filepath.Join(p.Dir, "maps"), maxMaps)
			if errors.Is(err, fs.ErrPermission) {
				return found, fmt.Errorf("find services that need a restart: %w", err)
			}
			if file := h.replaced(p.Dir, string(mapped), end); file != "" {
				found = append(found, Stale{name, file})
				break
			}
		}
	}
	return found, nil
}

// service is the one of the system to which a process belongs, "" for none: sessions and
// containers are no services.
func service(groups string) string {
	for line := range strings.Lines(groups) {
		f := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(f) < 3 || f[1] != "" && f[1] != "name=systemd" {
			continue
		}
		parts := strings.Split(f[2], "/")
		for i, part := range parts {
			if strings.HasSuffix(part, ".scope") || strings.HasPrefix(part, "user.slice") {
				break
			}
			if strings.HasSuffix(part, ".service") && i > 0 {
				return part
			}
		}
	}
	return ""
}
