package server

import (
	"errors"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/server/cluster"
)

// Faults are troubles that a simulated server cannot have by itself, because it has no cluster and a sound disk.
// Each is a description, or "".
type Faults struct{ Store, Write, Cluster, Shard string }

// SimulateFaults replaces the faults of a simulated server.
func (s *Server) SimulateFaults(f Faults) {
	s.faults.Store(&f)
	var failed error
	if f.Write != "" {
		failed = errors.New(f.Write)
	}
	s.store.Failures.Note(placeDisk, failed)
}

func (s *Server) simulatedFaults() Faults {
	if f := s.faults.Load(); f != nil {
		return *f
	}
	return Faults{}
}

// describedTopology adds a simulated fault to the status of the cluster.
type describedTopology struct {
	cluster.Topology
	server *Server
}

func (t describedTopology) Describe(v *api.Status) {
	t.Topology.Describe(v)
	if fault := t.server.simulatedFaults().Cluster; fault != "" {
		v.Cluster = fault
	}
}
