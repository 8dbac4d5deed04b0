package reports

import (
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/store"
)

// segment is a stored file: a run of changes, oldest first.
type segment struct {
	Version int      `json:"version"`
	Changes []change `json:"changes"`
}

// change lists the hosts that were found to have a profile at one time.
type change struct {
	At      time.Time       `json:"at"`
	Profile exposureProfile `json:"profile,omitzero"`
	Hosts   []fleet.HostID  `json:"hosts,omitempty"`
	// SameUpdates is set if the hosts' packages and services are as before. A CVE that left the profile
	// then left the advisory data, and was not fixed.
	SameUpdates bool `json:"same_updates,omitempty"`
	// CVE and Periods are set in place of the profile and the hosts by Journal.Import. They replace
	// what earlier changes say about that CVE, from each host's first period on.
	CVE     cve.ID                          `json:"cve,omitempty"`
	Periods map[fleet.HostID][]state.Period `json:"periods,omitempty"`
}

const (
	// segmentVersion 2 adds imported periods.
	segmentVersion = 2
	// segmentWeight is the number of host, CVE and module names after which a segment is closed.
	segmentWeight = 20_000
	maxDecoded    = 64 << 20
)

func (c change) weight() int {
	const fixed = 10 // the time and the kernel
	p := c.Profile
	n := fixed + len(c.Hosts) + len(p.Live) + len(p.Shielded) + len(p.Pending) + len(p.PendingKernel)
	for _, f := range p.Fixes {
		n += 1 + len(f.CVEs) + len(f.Units)
	}
	return n
}

func (j *Journal) write(ctx context.Context, name store.UpdateFile, changes []change) error {
	data, err := json.Marshal(segment{segmentVersion, changes})
	if err != nil {
		return err
	}
	return j.Files.SaveUpdateFile(ctx, name, compress(data, gzip.DefaultCompression))
}

func decode(file []byte) ([]change, error) {
	data, err := decompress(file, maxDecoded)
	if err != nil {
		return nil, err
	}
	var s segment
	if err = json.Unmarshal(data, &s); s.Version > segmentVersion || err == nil && s.Version < 1 {
		return nil, fmt.Errorf("version %d (supported: %d): another release of afloat wrote it; run that release", s.Version, segmentVersion)
	}
	return s.Changes, err
}
