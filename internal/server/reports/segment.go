package reports

import (
	"compress/gzip"
	"encoding/json"
	"fmt"
	"time"

	"github.com/afloat-project/afloat/internal/model/fleet"
)

// segment is a stored file: a run of changes, oldest first.
type segment struct {
	Version int      `json:"version"`
	Changes []change `json:"changes"`
}

// change lists the hosts that were found to have a profile at one time.
type change struct {
	At      time.Time       `json:"at"`
	Profile exposureProfile `json:"profile"`
	Hosts   []fleet.HostID  `json:"hosts"`
	// SameUpdates is set if the hosts' pending updates are as before. A CVE that left the profile
	// then left the advisory data, and was not fixed.
	SameUpdates bool `json:"same_updates,omitempty"`
}

const (
	segmentVersion = 1
	// segmentWeight is the number of host, CVE and module names after which a segment is closed.
	segmentWeight = 20_000
	maxDecoded    = 64 << 20
)

func (c change) weight() int {
	const fixed = 10 // the time and the kernel
	p := c.Profile
	return fixed + len(c.Hosts) + len(p.Live) + len(p.Shielded) + len(p.Pending) + len(p.PendingKernel)
}

func encode(changes []change) ([]byte, error) {
	data, err := json.Marshal(segment{segmentVersion, changes})
	return compress(data, gzip.DefaultCompression), err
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
