package api

// ErrorResponse is the body of every response whose status is not 200.
type ErrorResponse struct {
	// Error is text that describes what went wrong.
	Error string `json:"error"`
	// Hint is text that suggests the next step.
	Hint string `json:"hint,omitempty"`
	// Partial is set if part of the request was carried out. Error names the part.
	Partial bool `json:"partial,omitempty"`
}

// IDRequest names the object of an operation that needs no other arguments.
type IDRequest struct {
	// ID is the object's ID, or its name where the operation accepts one.
	ID string `json:"id"`
	// Reason is recorded in the audit log.
	Reason string `json:"reason,omitempty"`
}
