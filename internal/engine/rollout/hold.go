package rollout

import (
	"strings"

	"github.com/afloat-project/afloat/internal/engine/gate"
)

// Hold is why a rollout that runs admits nobody. The zero value holds nothing.
type Hold struct {
	Rule gate.Rule
	Text string
}

// String is the hold as people read it: 2 hosts failed.
func (h Hold) String() string { return h.Text }

// MarshalText keeps a hold in records: failures: 2 hosts failed. No rule has a colon in its name.
func (h Hold) MarshalText() ([]byte, error) {
	if h.Rule == "" {
		return nil, nil
	}
	return []byte(string(h.Rule) + ": " + h.Text), nil
}

// UnmarshalText reads what MarshalText has written.
func (h *Hold) UnmarshalText(text []byte) error {
	rule, said, _ := strings.Cut(string(text), ": ")
	*h = Hold{gate.Rule(rule), said}
	return nil
}
