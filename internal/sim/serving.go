package sim

import (
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/peers"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// servingLabels are the labels that describe what a simulated host serves, beside its own service.
type servingLabels struct {
	// loopback names an application that listens only there. The others count if they have any value.
	loopback, guests, forwards, unreported string
}

func servingLabelsOf(l fleet.Labels) servingLabels {
	return servingLabels{l["loopback"], l["guests"], l["forwards"], l["serving-unreported"]}
}

// servingKey is all that a description with Serving depends on.
type servingKey struct {
	services *wire.Services
	labels   servingLabels
}

// describeServing adds what a host serves to the services of its report. Alike hosts share one description.
func (h *host) describeServing(s *shard, r *wire.Report) {
	if r.Services == nil {
		return
	}
	key := servingKey{r.Services, servingLabelsOf(h.labels)}
	if s.serving[key] == nil {
		if s.serving == nil || len(s.serving) > maxSharedLists {
			s.serving = map[servingKey]*wire.Services{}
		}
		complete := *r.Services
		complete.Serving = key.labels.describe(h.unit())
		s.serving[key] = &complete
	}
	r.Services = s.serving[key]
}

// describe returns the report of a host whose own service is a unit, or nil for an agent that has none.
func (l servingLabels) describe(unit string) *peers.Serving {
	if l.unreported != "" {
		return nil
	}
	name := peers.BaseName(unit)
	s := &peers.Serving{Listeners: []peers.Listener{{Program: name, Service: name}, {Program: "sshd", Service: "ssh"}}, Guests: l.guests != "", ForwardsTCP: l.forwards != ""}
	if l.loopback != "" {
		s.Listeners = append(s.Listeners, peers.Listener{Program: l.loopback, Service: l.loopback, Loopback: true})
	}
	return s
}
