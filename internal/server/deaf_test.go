package server

import (
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

// TestDeafServerBlamesNoHost: after it dropped what hosts sent, their silence
// counts anew, and nobody is admitted of whom nothing was heard since.
func TestDeafServerBlamesNoHost(t *testing.T) {

	s := start(t, t.TempDir(), nil)
	g, _ := s.readyForRollout(t)
	quiet := s.join(t, enrol.TokenOptions{Mode: fleet.ModeAct})
	quiet.say(t, nil)
	s.deaf.Store(true)
	if _, err := s.Command(t.Context(), operator, state.Command{Verb: state.Start, Policy: onePolicy}); err != nil {
		t.Fatal(err)
	}
	g.say(t, nil)
	polltest.Until(t, "a live patch order", func() bool { d, _ := g.orders(t); return d.Live != "" })
	e, err := s.Explain(t.Context(), string(quiet.id))
	if err != nil || !strings.Contains(e.Why.Reason, "since the server started") {
		t.Errorf("the quiet host: %q, %v", e.Why.Reason, err)
	}
}
