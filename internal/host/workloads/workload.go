// Package workloads is the check that containers and guests keep running. It asks Docker, Podman, containerd and
// libvirt, and only root's instances that already run.
//
// People and orchestrators stop, replace and move workloads at any time, and workloads crash for reasons of their own.
// So a workload fails only in a way that the change can explain: judge.go has those rules.
package workloads

import (
	"context"
	"time"
)

// runtime is one program that runs workloads.
type runtime interface {
	// list returns the workloads that run.
	list(ctx context.Context) ([]workload, error)
	// inspect returns the present state of some workloads by their earlier IDs. It omits those that are gone.
	inspect(ctx context.Context, earlier []origin) (map[string]workload, error)
	// start starts a workload that is down.
	start(ctx context.Context, id string) error
}

// restarter is a runtime whose workloads may be restarted. A guest never is.
type restarter interface {
	restart(ctx context.Context, id string) error
}

// phase is what a workload is doing.
type phase int

const (
	gone        phase = iota // it is removed or migrated
	running                  // its main process runs
	restarting               // it has exited, and its runtime will start it again
	exited                   // it has ended, and its runtime does not tell why
	halted                   // someone has paused it or shut it down
	refused                  // its runtime has failed to start it
	crashed                  // the process of a guest has died
	forgotten                // its files are there, and its runtime does not list it
	awaited                  // an orchestrator has yet to start it
	runtimeDown              // its runtime has stopped, and has stopped it too
	runtimeHung              // its runtime does not answer
)

// origin is what is known of a workload from before the change. It is the Target of its readings.
type origin struct {
	Runtime string `json:"runtime"`
	ID      string `json:"id"`
	// Daemon is the service whose restart may stop it, and Owner the service that starts it. Both may be empty.
	Daemon string `json:"daemon,omitempty"`
	Owner  string `json:"owner,omitempty"`
	// Name and Image identify it after its owner has created it anew.
	Name  string `json:"name,omitempty"`
	Image string `json:"image,omitempty"`
	// Dir has its runtime's files about it.
	Dir string `json:"dir,omitempty"`
	// Seen is when it was found, and Started when its run began, if the runtime tells.
	Seen    time.Time `json:"seen"`
	Started time.Time `json:"started,omitzero"`
	// Restarts counts the automatic restarts.
	Restarts int `json:"restarts,omitempty"`
	// OneOff is set if it cannot be started again, or if its client would be missing then.
	OneOff bool `json:"one_off,omitempty"`
	// AtBoot is set if a boot starts it. UnlessStopped is set if a stop by hand prevents that.
	AtBoot        bool `json:"at_boot,omitempty"`
	UnlessStopped bool `json:"unless_stopped,omitempty"`
	// Health is set for the reading of its health check.
	Health bool `json:"health,omitempty"`
}

// workload is a container or guest as its runtime describes it now.
type workload struct {
	origin
	// title names it for people, such as "container db".
	title string
	phase phase
	// autoRemove is set if its runtime deletes it when it ends.
	autoRemove bool
	// finished is when its last run ended, if the runtime tells. startError is why it is refused.
	finished   time.Time
	exitCode   int
	startError string
	health     health
}

// health is the state of a container's own health check.
type health struct {
	// status is "starting", "healthy" or "unhealthy", or "" without a check.
	status string
	// failures counts the probes that have failed in a row.
	failures int
	// probed is when the last probe began, and interval the time between two.
	probed   time.Time
	interval time.Duration
}

func (h health) passes() bool { return h.status == "healthy" && h.failures == 0 }
