package contact

import (
	"crypto/sha256"
	"encoding/json"
	"maps"
	"slices"
	"unique"

	"github.com/afloat-project/afloat/internal/base/dedup"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

// pool keeps one copy of each distinct value. Its zero value is empty.
type pool[T any] struct{ values map[[sha256.Size]byte]*T }

// maxPooled bounds a pool. A full one starts again, and hosts keep the copies that they have.
const maxPooled = 1000

// intern returns the pool's copy of v, which may be nil.
func (p *pool[T]) intern(v *T) *T {
	if v == nil {
		return nil
	}
	data, _ := json.Marshal(v) // it was decoded from JSON
	key := sha256.Sum256(data)
	if known := p.values[key]; known != nil {
		return known
	}
	if p.values == nil || len(p.values) >= maxPooled {
		p.values = map[[sha256.Size]byte]*T{}
	}
	p.values[key] = v
	return v
}

// Parts are the parts of reports that most hosts have in common. Each costs a host one pointer.
type Parts struct {
	trust            pool[wire.ModuleTrust]
	checks           pool[wire.SelfCheck]
	keys             pool[wire.PublisherKeys]
	services         pool[wire.Services]
	restarts         pool[wire.Restarts]
	seen             pool[wire.Seen]
	labels           pool[fleet.Labels]
	abilities, kinds dedup.Recent[[]wire.Action]
}

// registration returns r with shared copies of what hosts get from their join token.
func (s *Parts) registration(r enrol.Registration) enrol.Registration {
	r.Labels = *s.labels.intern(new(r.Labels))
	share(&r.Token)
	share(&r.Mode)
	return r
}

func sameActions(a, b *[]wire.Action) bool { return slices.Equal(*a, *b) }

// Share replaces the parts of a report with shared copies. last is the host's previous report.
func (s *Parts) Share(r, last *wire.Report) {
	r.Abilities, r.Kinds = *s.abilities.Share(slices.Clip(r.Abilities), sameActions), *s.kinds.Share(slices.Clip(r.Kinds), sameActions)
	if maps.Equal(r.Labels, last.Labels) {
		r.Labels = last.Labels
	} else {
		r.Labels = *s.labels.intern(new(r.Labels))
	}
	if r.ModuleTrust.Equal(last.ModuleTrust) {
		r.ModuleTrust = last.ModuleTrust
	} else {
		r.ModuleTrust = s.trust.intern(r.ModuleTrust)
	}
	if r.PublisherKeys.Equal(last.PublisherKeys) {
		r.PublisherKeys = last.PublisherKeys
	} else {
		r.PublisherKeys = s.keys.intern(r.PublisherKeys)
	}
	if r.Services.Equal(last.Services) {
		r.Services = last.Services
	} else {
		r.Services = s.services.intern(r.Services)
	}
	if r.Restarts.Equal(last.Restarts) {
		r.Restarts = last.Restarts
	} else {
		r.Restarts = s.restarts.intern(r.Restarts)
	}
	if r.Seen.Equal(last.Seen) {
		r.Seen = last.Seen
	} else {
		r.Seen = s.seen.intern(r.Seen)
	}
	if r.SelfCheck.Equal(last.SelfCheck) {
		r.SelfCheck = last.SelfCheck
	} else {
		r.SelfCheck = s.checks.intern(r.SelfCheck)
	}
}

// Strings makes a report share the strings that most hosts have in common and that queries compare.
// With a copy for each host, a pass over a large fleet mostly waits for memory.
func Strings(r *wire.Report) {
	share(&r.Kernel.Release, &r.Kernel.Version, &r.Kernel.BuildID, &r.Updates.Digest, &r.Updates.InstalledDigest, &r.Modules.Digest)
	share(&r.Agent, &r.Unable, &r.Blind, &r.LastBoot, &r.Updates.Error, &r.Facts.OS, &r.Facts.Release, &r.Facts.Arch, &r.Facts.SecureBoot)
	share(&r.Mode)
	share(&r.Phase)
	share(&r.Health)
	for i := range r.Live {
		share(&r.Live[i].Bundle)
		share(&r.Live[i].Name, &r.Live[i].Partial)
	}
}

func share[T ~string](all ...*T) {
	for _, s := range all {
		if *s != "" {
			*s = unique.Make(*s).Value()
		}
	}
}
