package fleetcmd

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
)

func detail(state string, phases ...string) api.RolloutDetail {
	d := api.RolloutDetail{Rollout: api.Rollout{ID: "r1", Name: "ext4", Target: "live fix", State: api.RolloutState(state), Hosts: len(phases),
		Waves: []api.Wave{{Name: "all", State: "open", Hosts: len(phases), Phases: map[string]int{}}}}}
	for i, p := range phases {
		d.Members = append(d.Members, api.RolloutHost{ID: fmt.Sprintf("h%d", i+1), Name: fmt.Sprintf("web%d", i+1), Wave: "all", Phase: api.HostPhase(p)})
		d.Waves[0].Phases[p]++
	}
	return d
}

var clock = regexp.MustCompile(`(?m)^\d\d:\d\d:\d\d \S+ `)

func TestPipedWatchPrintsChangesOnly(t *testing.T) {
	var out bytes.Buffer
	v := newView(&out)
	for _, d := range []api.RolloutDetail{
		detail("running", "waiting", "waiting"), detail("running", "applying", "waiting"),
		detail("running", "applying", "waiting"), detail("running", "soaking", "failed"),
	} {
		v.show(d)
	}
	v.note("gone")
	v.note("gone")
	want := `rollout r1: change "live fix" on 2 hosts in 1 wave
wave all started (2 hosts)
web1: applying
web1: patched
web2: failed
gone
`
	if diff := cmp.Diff(want, clock.ReplaceAllString(out.String(), "")); diff != "" {
		t.Error(diff)
	}
}

func TestScreenRedrawsInPlace(t *testing.T) {
	var out bytes.Buffer
	s := &screen{out: &out, width: 70, height: 9}
	s.show(detail("running", "soaking", "waiting"))
	first := out.String()
	if !strings.Contains(first, "[##########..........]  1/2  in progress (waiting 1)") {
		t.Errorf("first drawing:\n%s", first)
	}
	s.show(detail("running", "soaking", "soaking"))
	if second := strings.TrimPrefix(out.String(), first); !strings.HasPrefix(second, fmt.Sprintf("\x1b[%dA\x1b[J", strings.Count(first, "\n"))) {
		t.Errorf("second drawing begins %q", second)
	}
	out.Reset()
	s.height = 3
	s.draw(strings.Split(strings.Repeat("line\n", 9)+strings.Repeat("x", 99), "\n"))
	drawn := strings.Split(strings.TrimSuffix(out.String(), "\n"), "\n")
	if len(drawn) != 3 || drawn[2] != "  ... and 9 more lines" {
		t.Errorf("drew %q", drawn)
	}
	out.Reset()
	s.draw([]string{strings.Repeat("x", 99)})
	if !strings.HasSuffix(out.String(), strings.Repeat("x", 70)+"\n"+strings.Repeat("x", 29)+"\n") || s.drawn != 2 {
		t.Errorf("drew %q", out.String())
	}
}

func TestVerdictIsTheExitCode(t *testing.T) {
	if err := verdict(&cobra.Command{}, api.Rollout{Good: true}); err != nil {
		t.Error(err)
	}
	if err := verdict(&cobra.Command{}, api.Rollout{ID: "r1", Ended: true, State: "reverted", Reason: "1 crash"}); err == nil || err.Error() != "rollout r1 is reverted" || cmdutil.ExitCode(err) != cmdutil.ExitShort {
		t.Error(err)
	}
}

func TestPipedWatchTellsOfAFailureOnce(t *testing.T) {
	const cause = "the module did not load"
	held, reverting, reverted := detail("held", "failed", "failed"), detail("reverting", "reverting", "reverting"), detail("reverted", "reverted", "reverted")
	held.Members[0].Reason, held.Members[1].Reason, held.Reason = cause, cause, "2 hosts failed (limit: 0): "+cause
	reverting.Reason, reverted.Reason, reverted.Ended = "by ann: bad", "by ann: bad", true
	var out bytes.Buffer
	v := newView(&out)
	for _, d := range []api.RolloutDetail{held, reverting, reverted} {
		v.show(d)
	}
	want := `rollout r1: change "live fix" on 2 hosts in 1 wave
wave all started (2 hosts)
web1: failed (the module did not load)
web2: failed (same reason as web1)
rollout r1 is held: 2 hosts failed (limit: 0)
rollout r1 is reverting: by ann: bad
web1: reverting
web2: reverting
web1: reverted
web2: reverted
rollout r1 is reverted
`
	if diff := cmp.Diff(want, clock.ReplaceAllString(out.String(), "")); diff != "" {
		t.Error(diff)
	}
}

func TestPipedWatchDoesNotRepeatAPhase(t *testing.T) {
	var out bytes.Buffer
	v := newView(&out)
	for _, why := range []string{"", "loading fix", "in transition"} {
		d := detail("running", "applying", "applying")
		d.Members[0].Reason, d.Members[1].Reason = why, why
		v.show(d)
	}
	if strings.Count(out.String(), "web2: applying") != 1 || !strings.Contains(out.String(), "web1: applying (in transition)") {
		t.Errorf("printed:\n%s", &out)
	}
}

func TestPipedWatchDoesNotRepeatACountdown(t *testing.T) {
	var out bytes.Buffer
	v := newView(&out)
	for _, wait := range []string{"5m", "4m55s", "9.5s", "420ms"} {
		d := detail("running", "draining")
		d.Members[0].Reason = "1 still open, from 192.0.2.7 (waiting up to " + wait + " more)"
		v.show(d)
	}
	if strings.Count(out.String(), "web1: ") != 1 || !strings.Contains(out.String(), "192.0.2.7 (waiting up to 5m more)") {
		t.Errorf("printed:\n%s", &out)
	}
}
