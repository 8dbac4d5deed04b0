package contact

import (
	"iter"
	"time"

	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const (
	// AskAgain is how long one host may take to send a list before another one is asked.
	AskAgain = 30 * time.Second
	// maxAsked is more kinds of hosts than any honest fleet has at once.
	maxAsked = 10_000
)

// Modules keeps the lists of loaded modules by their digests. Hosts of one kind have the same
// list, so only one of them has to send it.
type Modules struct {
	lists map[string][]string
	asked map[string]request // the latest request for each missing list
}

type request struct {
	host fleet.HostID
	at   time.Time
}

// NewModules returns an empty collection.
func NewModules() Modules { return Modules{map[string][]string{}, map[string]request{}} }

// List returns the list with that digest, or nil.
func (m Modules) List(digest string) []string { return m.lists[digest] }

// Learn moves the list out of a report, and leaves its digest. A false list misleads only about its
// sender, because the digest is computed from it. inUse yields the digests of all hosts.
func (m Modules) Learn(r *wire.Report, hosts int, inUse iter.Seq[string]) {
	if r.Modules.Loaded == nil {
		return
	}
	m.lists[r.Modules.Digest] = r.Modules.Loaded
	delete(m.asked, r.Modules.Digest)
	r.Modules.Loaded = nil
	if len(m.lists) <= 2*hosts+10 {
		return
	}
	used := map[string]bool{r.Modules.Digest: true}
	for digest := range inUse {
		used[digest] = true
	}
	for digest := range m.lists {
		if !used[digest] {
			delete(m.lists, digest)
		}
	}
	clear(m.asked)
}

// Lacks reports whether this host should send its list now.
func (m Modules) Lacks(id fleet.HostID, digest string, now time.Time) bool {
	if digest == "" || digest == wire.DigestModules(nil) || m.lists[digest] != nil {
		return false
	}
	if last := m.asked[digest]; last.host != id && now.Sub(last.at) < AskAgain {
		return false
	}
	if len(m.asked) > maxAsked {
		clear(m.asked)
	}
	m.asked[digest] = request{id, now}
	return true
}
