package agent_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/agent/alone"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

func TestAnUpdateThatFailsTheNextStartRestartsNothing(t *testing.T) {
	for name, restarts := range map[string]bool{"with restarts": true, "without": false} {
		t.Run(name, func(t *testing.T) {
			l := newLoneHost(t, tool2, pkg("web", failsToStart))
			l.request.Restart = restarts
			w := withTestedWeb(l.packageHost)
			w.unresolved = w.lacksSymbolInBadVersion
			run := l.ends(l.update, alone.Incomplete, "updated 1 package; blocked web="+failsToStart)
			b := l.isAtRest("web=" + failsToStart).Blocks[0]
			if b.Verdict != verdict.AtFault || b.Evidence.Symptom.Code != verdict.LinkFails || l.count("restart") > 0 {
				t.Errorf("after %v: %+v", l.effects, b)
			}
			if want := "/usr/bin/web (web.service) would not start again: undefined symbol: serve"; !strings.Contains(run.Details(), want) {
				t.Errorf("the result lacks %q:\n%s", want, run.Details())
			}
			l.has("1", "")
		})
	}
}

func TestAFailureOfTheNextStartThatOutlastsTheUndoBlocksNothing(t *testing.T) {
	l := newLoneHost(t, tool2, web2)
	withTestedWeb(l.packageHost).unresolved = func() []string {
		if slices.Contains(l.effects, "install") {
			return []string{"libdeployed.so => not found"}
		}
		return nil
	}
	l.ends(l.update, alone.Incomplete, "")
	if l.isAtRest(); l.count("restart") > 0 {
		t.Errorf("effects: %v", l.effects)
	}
}
