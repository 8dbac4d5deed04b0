package fleetcmd

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/view"
)

// eventLog prints a line for each event, for pipes and logs.
type eventLog struct {
	out   io.Writer
	last  api.Rollout
	waves map[string]api.WaveState // by name
	hosts map[string]string        // the last event of each host, by ID
	told  map[string]string        // the first host that had each reason
	// waiting counts the waiting hosts of the last response by their reason.
	waiting map[string]int
	// failed has what was last printed of each failed update.
	failed map[string]string
	noted  string
	debt   debtTracker
}

func newEventLog(out io.Writer) *eventLog {
	return &eventLog{out: out, waves: map[string]api.WaveState{}, hosts: map[string]string{}, told: map[string]string{}, failed: map[string]string{}}
}

// show prints the events of one response. The response does not order them, so causes come before
// their effects: a resume, then each wave with its hosts, then a hold or revert, then the reverts.
func (l *eventLog) show(d api.RolloutDetail) {
	l.noted = ""
	r := d.Rollout
	if l.last.ID == "" {
		l.say("rollout %s: change %q on %s in %s", r.ID, humanize.Target(r.Target), hostsToChange(r), humanize.Count(len(r.Waves), "wave"))
	} else if r.State == api.RolloutRunning {
		l.state(r)
	}
	byWave, reverts := map[string][]api.RolloutHost{}, []api.RolloutHost{}
	l.waiting = map[string]int{}
	for _, h := range d.Members {
		if h.Phase == api.HostWaiting {
			l.waiting[h.Reason]++
		}
		if h.Phase == api.HostReverting || h.Phase == api.HostReverted {
			reverts = append(reverts, h)
		} else {
			byWave[h.Wave] = append(byWave[h.Wave], h)
		}
	}
	for _, w := range r.Waves {
		l.wave(r, w, byWave[w.Name])
	}
	l.showHosts(r, byWave[""])
	l.failures(d)
	if r.State != api.RolloutRunning && !r.Ended {
		l.state(r)
	}
	l.showHosts(r, reverts)
	if l.debt.update(r) && r.Debt != "" {
		l.say("warning: %s", r.Debt)
	}
	if r.Stopped != l.last.Stopped && r.Stopped != "" {
		l.say("%s", r.Stopped)
	} else if r.Stopped != l.last.Stopped && !r.Over() {
		l.say("the emergency stop is lifted")
	}
	if text := verdictOf(r); text != "" && text != verdictOf(l.last) {
		l.say("%s", text)
	}
	if r.Ended {
		l.state(r)
	}
	l.last = r
}

// failures prints each failed update, and again when the state of its hosts changes.
func (l *eventLog) failures(d api.RolloutDetail) {
	for _, g := range view.FailedGroups(d.ID, d.Updates) {
		text := strings.TrimSuffix(g.Headline()+": "+g.Cause, ": ") + ". " + g.HealthText()
		if key := fmt.Sprint(g.Failed.Count, g.Recovered()); l.failed[g.Names[0]] != key {
			l.failed[g.Names[0]] = key
			l.say("%s", wire.Line(text, wire.MaxMessage))
		}
	}
}

// debtTracker follows a rollout's Debt, whose text changes with every forecast.
type debtTracker struct {
	text          string
	due, reported time.Time
}

// update reports whether the debt has appeared, gone, moved its deadline or passed it.
func (t *debtTracker) update(r api.Rollout) bool {
	now := time.Now()
	passed := t.reported.Before(r.DebtDue) && now.After(r.DebtDue)
	news := r.Debt != t.text && (r.Debt == "" || t.text == "" || !r.DebtDue.Equal(t.due) || passed)
	if t.text, t.due = r.Debt, r.DebtDue; news {
		t.reported = now
	}
	return news
}

func (l *eventLog) state(r api.Rollout) {
	if r.State == l.last.State && r.Reason == l.last.Reason {
		return
	}
	text := r.Reason
	if rest, same := strings.CutPrefix(text, l.last.Reason); same && (rest == "" || strings.HasPrefix(rest, "; ")) {
		text = strings.TrimPrefix(rest, "; ")
	}
	for i := range len(text) { // a hold may end with the reason that a host has just given
		if cause, ok := strings.CutPrefix(text[i:], ": "); ok && l.told[cause] != "" {
			text = text[:i]
			break
		}
	}
	state := string(r.State)
	if r.State == api.RolloutRunning {
		state = "running again"
	}
	l.say("%s", strings.TrimSuffix(fmt.Sprintf("rollout %s is %s: %s", r.ID, state, text), ": "))
}

func (l *eventLog) wave(r api.Rollout, w api.Wave, hosts []api.RolloutHost) {
	w = view.WithFailures(w)
	was, failed := l.waves[w.Name], w.Phases[string(api.HostFailed)]
	empty := reason.Code(w.Code) == reason.WaveEmpty && failed == 0
	began := w.State != api.WaveWaiting && (w.State != api.WaveCanceled || len(w.Phases) > 0)
	if began && !empty && (was == "" || was == api.WaveWaiting) {
		l.say("wave %s started (%s)", w.Name, humanize.Count(w.Hosts, "host"))
	}
	l.showHosts(r, hosts)
	switch l.waves[w.Name] = w.State; {
	case w.State == was:
	case w.State == api.WaveOver && failed > 0:
		l.say("wave %s ended with %s", w.Name, humanize.Count(failed, "failed host"))
	case empty:
		l.say("wave %s skipped: %s", w.Name, w.Reason)
	case w.State == api.WaveOver:
		l.say("wave %s passed", w.Name)
	case w.State == api.WaveSoaking && w.SoakLeftS > 0:
		l.say("wave %s is soaking: watching for problems for %s", w.Name, soakLeft(w))
	}
}

// routine are the codes of waits that the events of the waves and the rollout already explain.
var routine = []reason.Code{"", reason.NotStarted, reason.WaveNotOpen, reason.BatchUnsettled, reason.RolloutHeld, reason.RolloutPaused, reason.RolloutEnded}

// timer matches a duration, such as 4m59s.
var timer = lazy.Regexp(`\b(\d+(\.\d+)?(ms|[smhd]))+\b`)

func (l *eventLog) showHosts(r api.Rollout, hosts []api.RolloutHost) {
	for _, h := range hosts {
		event, why := hostPhase(r, h), hostReason(r, h)
		key := event + ": " + why
		switch h.Phase {
		case api.HostWaiting:
			if slices.Contains(routine, reason.Code(h.Code)) || l.told[why] != "" {
				continue
			}
			key = h.Code // a limit's text changes with every host that uses it
			if n := l.waiting[h.Reason]; n > 1 && l.hosts[h.ID] != key {
				l.hosts[h.ID], l.told[why] = key, h.Name
				l.say("%s and %s: %s (%s)", h.Name, humanize.Count(n-1, "more host"), event, why)
				continue
			}
		case api.HostAdmitted:
			event = "starting"
		case api.HostSoaking, api.HostDone:
			event = view.ChangedVerb(r)
			key = event + ": " + why
		case api.HostReverted:
			why, key = "", event // the reason is that of the phase before
		default:
		}
		last := l.hosts[h.ID]
		key = timer().ReplaceAllString(key, "") // a reason is no news because its timer has moved
		l.hosts[h.ID] = key
		// Within one phase, only a reason that has not been printed is news.
		if last != key && (!strings.HasPrefix(last, event+": ") || why != "" && l.told[why] == "") {
			l.host(h, event, why)
		}
	}
}

func (l *eventLog) host(h api.RolloutHost, event, why string) {
	first := l.told[why]
	switch {
	case why != "" && first == "":
		l.told[why] = h.Name
		l.say("%s: %s (%s)", h.Name, event, why)
	case why != "" && first != h.Name && h.Phase == api.HostFailed:
		l.say("%s: %s (same reason as %s)", h.Name, event, first)
	default:
		l.say("%s: %s", h.Name, event)
	}
}

func (l *eventLog) note(text string) {
	if l.noted != text {
		l.say("%s", text)
	}
	l.noted = text
}

func (l *eventLog) say(format string, args ...any) {
	fmt.Fprintln(l.out, humanize.Clock(cmdutil.Now()), fmt.Sprintf(format, args...))
}
