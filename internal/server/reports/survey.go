package reports

import (
	"github.com/afloat-project/afloat/internal/engine/exposure"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Survey finds the present exposure of some hosts. It takes the steps that the next poll
// will store, so it is as current as the hosts' reports, and does not wait for the store.
type Survey struct {
	journal *Journal
	inputs  map[origin]*input
	hosts   []surveyed
}

type surveyed struct {
	id fleet.HostID
	in *input
}

// Survey starts a survey of about so many hosts.
func (j *Journal) Survey(hosts int) *Survey {
	return &Survey{journal: j, inputs: map[origin]*input{}, hosts: make([]surveyed, 0, hosts)}
}

// Add adds a host. Call it in the event loop.
func (s *Survey) Add(v *inventory.Inventory, h *inventory.HostStatus) {
	o := originOf(v, h)
	if s.inputs[o] == nil {
		s.inputs[o] = inputOf(v, h, o)
	}
	s.hosts = append(s.hosts, surveyed{h.ID, s.inputs[o]})
}

// Hosts returns the exposure of each added host. It is too slow for the event loop.
func (s *Survey) Hosts() map[fleet.HostID]*exposure.Host {
	j, last := s.journal, make([]recorded, len(s.hosts))
	j.writing.RLock()
	for i, h := range s.hosts {
		last[i] = j.last[h.id]
	}
	j.writing.RUnlock()
	var cache exposure.Cache
	now, taken, all := j.Now(), map[step]*exposure.Host{}, make(map[fleet.HostID]*exposure.Host, len(s.hosts))
	for i, h := range s.hosts {
		if last[i].has(h.in.origin) {
			all[h.id] = last[i].host
			continue
		}
		next := last[i].stepTo(h.in)
		if taken[next] == nil {
			taken[next] = next.take(&cache, now)
		}
		all[h.id] = taken[next]
	}
	return all
}

// KernelCVEs returns the number of kernel CVEs to which a host is exposed, or -1 if that is unknown.
func (j *Journal) KernelCVEs(h *exposure.Host) int {
	j.judging.Lock()
	defer j.judging.Unlock()
	return j.kernels.Count(h)
}
