package api

import "time"

// Vitals are what a server says of itself and of its machine, for `afloat doctor`.
type Vitals struct {
	Status
	At     time.Time `json:"at"` // by the server's clock
	Disk   Disk      `json:"disk"`
	Memory Memory    `json:"memory"`
	// Places are how many hosts can be connected at once: the process may have no more files open.
	Places int `json:"places"`
	// Certificate is the server's, Authority that which signs it.
	Certificate Validity `json:"certificate"`
	Authority   Validity `json:"authority"`
	// BehindS is after how many seconds the audit trail had all that was done; Behind is why it had not.
	BehindS float64 `json:"behind_s"`
	Behind  string  `json:"behind,omitempty"`
	Agents  []Share `json:"agents"` // hosts by the version of their agent
}

// Validity is when a certificate counts.
type Validity struct {
	From  time.Time `json:"from"`
	Until time.Time `json:"until"`
}

// Disk is the one with the state directory.
type Disk struct {
	Dir string `json:"dir"`
	// Lost is what the files are lost with, "" for a disk that keeps them.
	Lost      string `json:"lost,omitempty"`
	Size      uint64 `json:"size"` // in bytes
	Free      uint64 `json:"free"`
	FreeFiles uint64 `json:"free_files"` // that it can still hold
	// SyncS is how long a synced write takes, in seconds: half of them take less. WorstS is the longest.
	SyncS  float64 `json:"sync_s"`
	WorstS float64 `json:"worst_s"`
	// Failure is why it could not be looked at, "" if it could.
	Failure string `json:"failure,omitempty"`
}

// Memory is what the server's process may have, in bytes.
type Memory struct {
	Used uint64 `json:"used"` // by the server
	Left uint64 `json:"left"` // before the kernel ends a process
	All  uint64 `json:"all"`  // of the machine, or of the limit that the server has
}

// Check is one thing that `afloat doctor` looks at.
type Check struct {
	Name string `json:"name"`
	OK   bool   `json:"ok"`
	Says string `json:"says"`
	// Do is what helps, "" where nothing needs a person.
	Do string `json:"do,omitempty"`
}
