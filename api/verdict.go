package api

// Symptom is one thing that is wrong with a host.
type Symptom struct {
	// Code is the stable identifier of the kind, such as "unit-failed" or "policy-check".
	Code string `json:"code,omitempty"`
	// Unit is the systemd unit or the mount point that has the symptom, if there is one.
	Unit string `json:"unit,omitempty"`
}

// UpdateEvidence is what a host knows about one symptom and one update.
type UpdateEvidence struct {
	Symptom Symptom `json:"symptom,omitzero"`
	// Failures is the number of installations that the symptom followed.
	Failures int `json:"failures,omitempty"`
	// Cures is the number of undos after which the symptom was gone.
	Cures int `json:"cures,omitempty"`
	// Isolated is set if no other update can explain those failures and cures.
	Isolated bool `json:"isolated,omitempty"`
	// Unlikely is set for one of several suspects of a lost network that has no known way to change it.
	Unlikely bool `json:"unlikely,omitempty"`
	// Persisted is set if the symptom outlasted an undo.
	Persisted bool `json:"persisted,omitempty"`
	// Passed is set if the symptom ended while the update was installed.
	Passed bool `json:"passed,omitempty"`
	// Shared is set if hosts without the update have the symptom too.
	Shared bool `json:"shared,omitempty"`
	// Test is "config" or "link" if that test of the symptom's service failed with the update, and passed without it.
	Test string `json:"test,omitempty"`
	// LackedReboot is set if the update had asked for a reboot that the run did not allow. Only a run that may reboot tries it again.
	LackedReboot bool `json:"lacked_reboot,omitempty"`
}

// HostTrouble is a lasting symptom of a host within the watch period of its package updates.
type HostTrouble struct {
	// Nonce identifies the newest order that the symptom has followed.
	Nonce   string  `json:"nonce,omitempty"`
	Symptom Symptom `json:"symptom,omitzero"`
	// Detail is text that describes the symptom.
	Detail string `json:"detail,omitempty"`
	// UnitLog has the last log lines of the symptom's unit.
	UnitLog string `json:"unit_log,omitempty"`
	// Suspects are the packages that may be the cause. There are none if someone else has stopped a service.
	Suspects []PackageVersion `json:"suspects,omitempty"`
	// Holds is set if a symptom without suspects holds an unfinished rollout all the same.
	Holds bool `json:"holds,omitempty"`
	// LeftFailed is set for a service that failed while someone else had stopped another, and is still failed.
	LeftFailed bool `json:"left_failed,omitempty"`
}
