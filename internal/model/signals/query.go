package signals

import "time"

// Query is what the checks know about the host's settings and the change.
type Query struct {
	// Config is the agent's configuration directory.
	Config string
	Skip   Skip
	// NoHTTP forbids HTTP requests. A TLS handshake is none.
	NoHTTP bool
	// Began is when the change began. It is zero before the change.
	Began time.Time
	// Since is when its last step ended, or when the host came back in rotation.
	Since time.Time
	// Touched are the services that the change restarts, or has restarted.
	Touched []string
	// Installs are the binary packages that an update is about to install. They are set for the first readings.
	Installs []string
	// Changed are the binary packages of an update. They are known after it has begun.
	Changed []string
	// Failed are the workloads that have failed in the last trial of an update. Witness, if set, is one to restart in this trial.
	Failed  []Subject
	Witness Subject
	// Rebooted is set if the change has booted the host, and InRotation once the host is back from the change.
	Rebooted, InRotation bool
}
