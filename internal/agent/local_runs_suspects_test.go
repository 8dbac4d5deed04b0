package agent_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/agent/alone"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// sickInWatch makes the host fail its own check in rotation, for as long as it runs web 2.
func (l *loneHost) sickInWatch(applies func() bool) {
	l.request.Watch = 5 * time.Second
	l.onProgress = func(line string) {
		l.with(func() { l.sick = strings.HasPrefix(line, "watching") && applies() })
	}
}

func TestAloneInstallsSuspectsInItsNextRun(t *testing.T) {
	l := newLoneHost(t, tool2, web2)
	l.sickInWatch(func() bool { return true })
	l.ends(l.update, alone.Incomplete, "")
	for _, b := range l.isAtRest("tool=2", "web=2").Blocks {
		if b.Verdict != verdict.Suspected || b.NextTry != verdict.NextRun || !strings.Contains(b.Why(), "the next run tries it again") {
			t.Errorf("one failure has led to %+v", b)
		}
	}
	l.sickInWatch(func() bool { return false })
	l.effects = nil
	l.ends(l.update, alone.Done, "")
	l.has("2", "refresh prepare drain install return prepare drain install restart return") // one after another
	l.isAtRest()
}

func TestAloneBlocksASuspectThatFailsAgain(t *testing.T) {
	l := newLoneHost(t, web2)
	l.sickInWatch(func() bool { return true })
	l.ends(l.update, alone.Incomplete, "")
	l.request.Watch = 0 // the try is watched all the same
	run := l.ends(l.update, alone.Incomplete, "")
	if b := l.isAtRest("web=2").Blocks[0]; b.Verdict != verdict.AtFault || b.NextTry != "" || !strings.Contains(run.Details(), "and again with it") {
		t.Errorf("the second failure has led to %+v:\n%s", b, run.Details())
	}
	l.ends(l.update, alone.Unchanged, "nothing to install; skipped 1 blocked package")
}

func TestAloneLeavesASuspectToTheOperatorAfterThreeTries(t *testing.T) {
	l := newLoneHost(t, web2)
	l.onProgress = func(line string) {
		if line == "installing packages" { // no undo repairs that
			must(t, l.Sicken(oldKernel))
		}
	}
	for range 1 + verdict.MaxTries {
		l.ends(l.update, alone.Broken, "")
		must(t, l.Sicken(""))
	}
	l.ends(l.update, alone.Unchanged, "nothing to install; skipped 1 blocked package")
	if b := l.isAtRest("web=2").Blocks[0]; b.Verdict != verdict.Suspected || b.NextTry != verdict.Operator || b.Tries != verdict.MaxTries {
		t.Errorf("got %+v", b)
	}
}

func TestAloneTriesTheUnprovenBlocksOfAnEarlierRelease(t *testing.T) {
	l := newLoneHost(t, pkg("a", "2"), pkg("b", "2"), pkg("c", "2"), pkg("d", "2"))
	var blocks []string
	for name, code := range map[string]string{"a": "package-suspected", "b": "host-down", "c": "package-unhealthy"} {
		blocks = append(blocks, `{"sources":["`+name+`"],"packages":[{"name":"`+name+`","arch":"amd64","version":"2"}],"since":"2026-11-21T09:00:00Z","code":"`+code+`"}`)
	}
	must(t, os.WriteFile(filepath.Join(l.folder.State, "blocked-packages.json"), []byte("["+strings.Join(blocks, ",")+"]"), 0o600))
	l.ends(l.update, alone.Done, "updated 3 packages; skipped 1 blocked package")
	l.isAtRest("c=2")
}
