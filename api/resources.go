package api

// PathOpenAPI serves the OpenAPI document. It needs no key.
const PathOpenAPI = "/v1/openapi.json"

// Paging. A list is paged only if the request has the parameter limit or cursor.
const (
	// HeaderNextCursor holds the cursor of the next page. The last page does not have it.
	HeaderNextCursor = "Afloat-Next-Cursor"
	// DefaultPageSize applies to a request that has a cursor but no limit.
	DefaultPageSize = 100
	// MaxPageSize is the largest limit.
	MaxPageSize = 1000
)

// ActionRequest is the optional body of an action on one resource.
type ActionRequest struct {
	// Reason is recorded in the audit log.
	Reason string `json:"reason,omitempty"`
}

// ModeRequest sets the mode of one host.
type ModeRequest struct {
	Mode Mode `json:"mode"`
}

// RevokeRequest is the optional body of a request to revoke one host.
type RevokeRequest struct {
	// Reason is recorded in the audit log.
	Reason string `json:"reason,omitempty"`
	// Stolen also revokes the host's join token.
	Stolen bool `json:"stolen,omitempty"`
	// SameToken also revokes the join token and every host that joined with it.
	SameToken bool `json:"same_token,omitempty"`
	// KeepToken keeps the join token valid despite Stolen or SameToken.
	KeepToken bool `json:"keep_token,omitempty"`
}
