package signals

import (
	"slices"

	"github.com/afloat-project/afloat/internal/model/packages"
)

// Hint says that other people's requests, logins or jobs worked before an update, and now only fail.
// It undoes nothing, blocks nothing, and changes no exit code.
type Hint struct {
	Subject
	// Nonce is that of the order whose update it has followed.
	Nonce string `json:"nonce,omitempty" since:"2"`
	// Detail is the evidence, such as "41 requests had the status 500, and none passed; 380 passed before".
	Detail string `json:"detail,omitempty" since:"2"`
	// Errors are new kinds of error lines of the service.
	Errors string `json:"errors,omitempty" since:"2"`
	// Suspects are the updates that may have caused it, the likeliest first.
	Suspects []packages.Package `json:"suspects,omitempty" since:"2"`
}

// MaxHints bounds the hints of one host, and MaxSuspects the suspects of one hint.
const (
	MaxHints    = 8
	MaxSuspects = 16
)

// Equal reports whether two hints are the same.
func (h Hint) Equal(other Hint) bool {
	sameText := h.Detail == other.Detail && h.Errors == other.Errors
	return h.Subject == other.Subject && h.Nonce == other.Nonce && sameText && slices.Equal(h.Suspects, other.Suspects)
}
