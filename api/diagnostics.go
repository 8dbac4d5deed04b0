package api

import "time"

// Diagnostics are the measurements of a server and its machine that afloat doctor evaluates.
type Diagnostics struct {
	Status
	// At is the server's current time.
	At     time.Time `json:"at"`
	Disk   Disk      `json:"disk"`
	Memory Memory    `json:"memory"`
	// Places is the number of host connections that the limit on open files allows.
	Places int `json:"places"`
	// Certificate is the validity of the server's certificate.
	Certificate Validity `json:"certificate"`
	// Authority is the validity of the CA certificate.
	Authority Validity `json:"authority"`
	// FileCertificate is the validity of the certificate of the setting tls-cert, if there is one.
	FileCertificate Validity `json:"file_certificate,omitzero"`
	// BehindS is how long the audit log took to catch up, in seconds.
	BehindS float64 `json:"behind_s"`
	// Behind is the reason why the audit log did not catch up, if it did not.
	Behind string `json:"behind,omitempty"`
	// Agents counts hosts by agent version.
	Agents []HostCount `json:"agents"`
	// Identities are the alerts for machines that share an identity, are not enrolled, or may be cut off.
	Identities []Alert `json:"identities,omitempty"`
	// Feeds are the feeds that the server follows.
	Feeds []Feed `json:"feeds,omitempty"`
	// Tokens are the join tokens that are neither revoked nor used up.
	Tokens []CredentialLife `json:"tokens,omitempty"`
	// Keys are the API keys that are not revoked.
	Keys []CredentialLife `json:"keys,omitempty"`
	// LegacyKeys are the valid API keys of earlier releases that have not been tightened.
	LegacyKeys []CredentialLife `json:"legacy_keys,omitempty"`
	// LegacySocketUsers is set on a server that was upgraded straight from release 0.2.0 or earlier, until it is tightened.
	// The users of its unix socket need no second operator to revert, accept a need or approve a wave.
	LegacySocketUsers bool `json:"legacy_socket_users,omitempty"`
	// RevertDefault is what a pause or an abort without a choice does to a revert.
	RevertDefault RevertChoice `json:"revert_default,omitempty"`
}

// CredentialLife is the lifetime of a join token or an API key.
type CredentialLife struct {
	// ID identifies the token or key.
	ID string `json:"id"`
	// Purpose is the name of a key, or the mode and labels of a token. Credentials with the same one replace each other.
	Purpose string `json:"purpose"`
	// From is when it was created.
	From time.Time `json:"from"`
	// Until is when it expires.
	Until time.Time `json:"until"`
	// CutOff is set if it stopped working early, because the CA that it pins was retired. Until is then that time.
	CutOff bool `json:"cut_off,omitempty"`
}

// Validity is the validity period of a certificate.
type Validity struct {
	// From is the start of the period.
	From time.Time `json:"from"`
	// Until is the end of the period.
	Until time.Time `json:"until"`
}

// Disk describes the file system that holds the state directory.
type Disk struct {
	// Dir is the path of the state directory.
	Dir string `json:"dir"`
	// Lost names the event that would erase the files. It is empty for persistent storage.
	Lost string `json:"lost,omitempty"`
	// Size is the capacity in bytes.
	Size uint64 `json:"size"`
	// Free is the available space in bytes.
	Free uint64 `json:"free"`
	// FreeFiles is the number of free inodes.
	FreeFiles uint64 `json:"free_files"`
	// SyncS is the median duration of a synced write, in seconds.
	SyncS float64 `json:"sync_s"`
	// WorstS is the longest duration of a synced write, in seconds.
	WorstS float64 `json:"worst_s"`
	// Failure is the reason why the disk could not be measured, if it could not.
	Failure string `json:"failure,omitempty"`
}

// Memory describes the memory of the server's process, in bytes.
type Memory struct {
	// Used is what the server uses.
	Used uint64 `json:"used"`
	// Left is what remains before the kernel kills a process.
	Left uint64 `json:"left"`
	// All is the machine's memory, or the server's limit if it has one.
	All uint64 `json:"all"`
}

// DoctorCheck is one result in the output of afloat doctor -o json.
type DoctorCheck struct {
	Name string `json:"name"`
	OK   bool   `json:"ok"`
	// Says is text that describes the finding.
	Says string `json:"says"`
	// Do is text that suggests a fix, if one is needed.
	Do string `json:"do,omitempty"`
}
