// Package trail decides whether one live patch can replace another in one step, for the builder and the agent alike.
package trail

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/model/bundle"
)

// Trail is what a loaded live patch has changed beyond code, and so what another
// must know to replace it: when the kernel replaces a live patch, the replaced
// one's callbacks do not run. It is empty for a live patch without states and
// without callbacks that undo something.
type Trail struct {
	States []bundle.State `json:"states,omitempty"`
	// Undoes are its pre_unpatch and post_unpatch callbacks, as "object kind function file".
	Undoes []string `json:"undoes,omitempty"`
	// Series is the hash of its diffs, in order.
	Series string `json:"series,omitempty"`
}

// Of reads a live patch's trail from its manifest.
func Of(m *bundle.Manifest) Trail {
	undoes := undoing(m)
	if len(undoes) == 0 && len(m.States) == 0 {
		return Trail{}
	}
	return Trail{States: m.States, Undoes: undoes, Series: series(m.Sources)}
}

func undoing(m *bundle.Manifest) []string {
	var out []string
	for _, c := range m.Callbacks {
		if c.Kind == "pre_unpatch" || c.Kind == "post_unpatch" {
			file, _, _ := strings.Cut(c.Source, ":") // lines move
			out = append(out, strings.TrimSpace(c.Object+" "+c.Kind+" "+c.Function+" "+file))
		}
	}
	return out
}

func series(sources []bundle.Source) string {
	h := sha256.New()
	for _, s := range sources {
		fmt.Fprintln(h, s.SHA256)
	}
	return hex.EncodeToString(h.Sum(nil))
}

// Hinders says why a live patch must not replace the one of this trail in one
// step, or "". The kernel asks for all of its states, none in a lower version.
// One that does not begin with the same diffs is not made to take over either:
// it must have the same callbacks, or what they undo would stay done.
func (tr Trail) Hinders(m *bundle.Manifest) string {
	for _, s := range tr.States {
		i := slices.IndexFunc(m.States, func(other bundle.State) bool { return other.ID == s.ID })
		switch {
		case i < 0:
			return fmt.Sprintf("the new patch lacks livepatch state %#x", s.ID)
		case m.States[i].Version < s.Version:
			return fmt.Sprintf("the new patch has livepatch state %#x in version %d, expected at least %d", s.ID, m.States[i].Version, s.Version)
		}
	}
	for n := range m.Sources {
		if series(m.Sources[:n+1]) == tr.Series {
			return ""
		}
	}
	has := undoing(m)
	for _, u := range tr.Undoes {
		if !slices.Contains(has, u) {
			return fmt.Sprintf("the new patch lacks callback %q", u)
		}
	}
	return ""
}
