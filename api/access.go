package api

import "time"

// NewAccess asks for a key by which an operator's commands are taken from elsewhere.
type NewAccess struct {
	Name string `json:"name"`
	Role string `json:"role"`
	// Person is whose it is, "" for whoever makes it.
	Person string `json:"person,omitempty"`
	// Select are the only hosts that it may act on, "" for all.
	Select     string  `json:"select,omitempty"`
	TTLSeconds float64 `json:"ttl_seconds,omitempty"`
}

// AccessMade answers it. The key is shown once.
type AccessMade struct {
	ID      string    `json:"id"`
	Key     string    `json:"key"`
	Expires time.Time `json:"expires"`
	Server  string    `json:"server"`
}

// Access is a key without its secret.
type Access struct {
	ID      string    `json:"id"`
	Name    string    `json:"name"`
	Role    string    `json:"role"`
	Select  string    `json:"select,omitempty"`
	State   string    `json:"state"` // valid, revoked or ended
	Expires time.Time `json:"expires"`
	By      string    `json:"by,omitempty"`
}
