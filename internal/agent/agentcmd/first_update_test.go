package agentcmd

import (
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/takeover"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/standalone"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestAddedExclusionsOnlyNarrow(t *testing.T) {
	var e standalone.Exclusions
	for _, plan := range []takeover.Plan{{Exclude: []string{"liba"}, Only: []string{"lib*"}}, {Exclude: []string{"/^libb/"}, Only: []string{"*"}}} {
		if err := addExclusions(io.Discard, &e, &plan); err != nil {
			t.Fatal(err)
		}
	}
	if allowed := slices.DeleteFunc([]string{"liba", "libb1", "libc", "web"}, e.Excludes); !slices.Equal(allowed, []string{"libc"}) {
		t.Errorf("allowed: %q", allowed)
	}
}

func TestUntranslatedExclusionStopsTheUpdate(t *testing.T) {
	plan := takeover.Plan{Blockers: []string{"Update-Days"}}
	if err := addExclusions(io.Discard, &standalone.Exclusions{}, &plan); err != nil {
		t.Errorf("another setting stopped the update: %v", err)
	}
	plan.LostExclusions = []string{"linux-(?!libc)"}
	if err := addExclusions(io.Discard, &standalone.Exclusions{}, &plan); err == nil || !strings.Contains(err.Error(), "linux-(?!libc)") {
		t.Errorf("got %v, want an error that names the pattern", err)
	}
}

func TestWarningsAreLinesOfProgress(t *testing.T) {
	var lines []string
	log := slog.New(progressLog{show: func(line string) { lines = append(lines, line) }})
	log.Info("installing")
	log.Warn("cannot read", "object", "f1e3", "file", "/etc/a", "err", io.EOF)
	if !slices.Equal(lines, []string{"warning: cannot read: /etc/a: EOF"}) {
		t.Errorf("got %q", lines)
	}
}

func TestStatusHasAModeOnlyWithAServer(t *testing.T) {
	for server, want := range map[string]bool{"": false, "https://afloat.example.org": true} {
		var out strings.Builder
		s := agent.Status{Server: server}
		s.Report.Mode, s.Report.Phase, s.Report.Reason = fleet.ModeObserve, wire.PhaseIdle, "no rollout"
		err := printStatus(&out, s)
		if err != nil || strings.Contains(out.String(), "observe") != want || strings.Contains(out.String(), "rollout") != want {
			t.Errorf("with the server %q: %v\n%s", server, err, &out)
		}
	}
}
