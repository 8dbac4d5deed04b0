package explain

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// HostsNow is how the hosts of a package rollout are at present.
type HostsNow struct {
	// Patched counts those that have kept an update of it.
	Patched                       int
	Unhealthy, Offline, RebootDue SomeHosts
}

// add counts a host. h is nil if nothing was decided for it, and seen if it has left the fleet.
func (x *HostsNow) add(r *rollout.Rollout, h *state.Host, seen *inventory.HostStatus, now time.Time) {
	if seen == nil {
		return
	}
	install := h.InstallOf(r.ID)
	patched := install != nil && install.Pick != "" && !h.In(r.ID).Phase.Acting()
	if !patched && (!r.Policy.Select.Matches(seen.Labels) || seen.Ended()) {
		return
	}
	if patched {
		x.Patched++
	}
	switch {
	case h != nil && h.Phase.Acting(): // it may be rebooting, and is judged afterwards
	case seen.Offline(now):
		x.Offline.add(seen.Name)
	case seen.Report.Down.Symptom != "" || eligible.StillDown(seen, h) || wire.AnyFailure(seen.Report.Troubles):
		x.Unhealthy.add(seen.Name)
	case patched && seen.Report.Pending.NeedsReboot():
		x.RebootDue.add(seen.Name)
	}
}

// Recap is the summary of a package rollout, with which every surface begins. api.Recap describes its fields.
type Recap struct {
	HostsNow
	Text      string
	Installed int
	Failed    []string
	NeedsYou  bool
}

// recapFailures limits the failures that a recap describes.
const recapFailures = 3

// Recap returns nil unless the status has Updates.
func (st Status) Recap() *Recap {
	if len(st.Updates.Updates) == 0 {
		return nil
	}
	r := &Recap{HostsNow: st.Updates.Hosts}
	var failed []UpdateOutcome
	var leftOut []string
	for _, u := range st.Updates.Updates {
		switch u.Outcome {
		case OutcomeFailed:
			failed, r.Failed = append(failed, u), append(r.Failed, u.Release.Source())
			r.noteFailure(u)
		case OutcomeLeftOut, OutcomeBlocked:
			leftOut = append(leftOut, u.Release.Source())
		}
		if u.Outcome != OutcomeFailed && u.Installed > 0 {
			r.Installed++
		}
	}
	waits := st.waitsForOperator()
	r.NeedsYou = waits != "" || r.Unhealthy.Count+len(st.Hints) > 0
	all := slices.Concat([]string{st.patchedText(r)}, failureTexts(failed), []string{leftOutText(leftOut), hintsText(st.Hints), r.healthText(),
		hostsText(r.Offline, "is offline", "are offline"), hostsText(r.RebootDue, "needs a reboot", "need a reboot"), waits})
	uneventful := len(leftOut) == 0 && !r.NeedsYou
	if len(failed) > 0 && uneventful && st.Ended() {
		all = append(all, "Nobody needs to repair anything"+outlookText(failed))
	}
	r.Text = sentences(slices.DeleteFunc(all, func(s string) bool { return s == "" }))
	return r
}

// outlookText says what becomes of failed updates if nobody acts. It continues a sentence.
func outlookText(failed []UpdateOutcome) string {
	if slices.ContainsFunc(failed, func(u UpdateOutcome) bool { return !u.Blocked || u.Verdict == verdict.Suspected }) {
		return ""
	}
	return ", but hosts lack what is blocked until a newer version appears or you unblock it"
}

// noteFailure adds the hosts that still fail with an update.
func (r *Recap) noteFailure(u UpdateOutcome) {
	for _, g := range u.Health {
		stillFails := g.State == HealthDown || g.State == HealthUndoFailed || g.State == HealthFailing
		for _, name := range g.Hosts.Names {
			if stillFails && r.Unhealthy.Count == len(r.Unhealthy.Names) && !slices.Contains(r.Unhealthy.Names, name) {
				r.Unhealthy.add(name)
			}
		}
	}
}

func (st Status) patchedText(r *Recap) string {
	text := humanize.Count(r.Patched, "host") + " patched"
	switch {
	case st.Phase == rollout.PhaseReverting:
		return "The rollout is being reverted, and " + humanize.Count(r.Patched, "host") + humanize.Plural(r.Patched, " still has", " still have") + " its updates"
	case st.Phase == rollout.PhaseReverted && r.Patched == 0:
		return "The rollout was reverted"
	case r.Patched == 0:
		text = "No host patched"
	case r.Installed > 0:
		text += " with " + humanize.Count(r.Installed, "update")
	}
	if !st.Ended() {
		text += " so far"
	}
	return text
}

// waitsForOperator says why the rollout does not go on by itself, or returns "".
func (st Status) waitsForOperator() string {
	switch {
	case st.Stalled != "":
		return "The rollout is stalled, and needs you"
	case st.Hold != "" && st.Phase.Open():
		return "The gate holds the rollout, and may need your decision"
	case st.Phase == rollout.PhasePaused && st.Result == nil:
		return "The rollout waits for you to resume it"
	}
	return ""
}

// failureTexts has one sentence for all updates with the same story, such as the suspects of one failure.
func failureTexts(failed []UpdateOutcome) (all []string) {
	type story struct{ broke, done string }
	var order []story
	names := map[story][]string{}
	for _, u := range failed {
		s := story{brokeText(u), doneText(u)}
		if names[s] == nil {
			order = append(order, s)
		}
		names[s] = append(names[s], u.Release.Source())
	}
	for _, s := range order[:min(len(order), recapFailures)] {
		who := names[s][0]
		if n := len(names[s]); n > 1 {
			who = "One of " + humanize.List(names[s], 3, n)
			s.done = strings.Replace(s.done, "it was", "they were", 1)
		}
		all = append(all, who+" "+s.broke+s.done)
	}
	if len(order) > recapFailures {
		all = append(all, "More updates failed")
	}
	return all
}

func brokeText(u UpdateOutcome) string {
	on, unit := " on "+u.Failed.String(), strings.TrimSuffix(u.Symptom.Unit, ".service")
	switch {
	case u.Code == reason.PackageInstallFailed && u.Symptom.Code != verdict.UnitFailed:
		return "could not be installed" + on
	case unit == u.Release.Source():
		return "broke its service" + on
	case unit != "":
		return "broke " + u.Symptom.Unit + on
	}
	return "failed the health checks" + on
}

func doneText(u UpdateOutcome) string {
	undone := u.Undone.Count+u.OwnBlocks.Count >= u.Failed.Count
	switch {
	case !undone && u.Blocked:
		return ", and is blocked, but not undone everywhere"
	case !undone:
		return ", and is not undone everywhere"
	case u.Blocked && u.Verdict == verdict.Suspected:
		return ", so it was undone and held back for another try"
	case u.Blocked:
		return ", so it was undone and blocked"
	}
	return ", so it was undone there"
}

func leftOutText(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return humanize.List(names, 3, len(names)) + humanize.Plural(len(names), " was", " were") + " left out on some hosts"
}

func hintsText(all []Hint) string {
	if len(all) == 0 {
		return ""
	}
	return "Some requests, logins or jobs have only failed since; see the hints"
}

func (r *Recap) healthText() string {
	healthy := "All hosts are healthy"
	if r.Offline.Count > 0 {
		healthy = "All online hosts are healthy"
	}
	return cmp.Or(hostsText(r.Unhealthy, "is unhealthy, and needs you", "are unhealthy, and need you"), healthy)
}

func hostsText(hosts SomeHosts, one, many string) string {
	if hosts.Count == 0 {
		return ""
	}
	return hosts.String() + " " + humanize.Plural(hosts.Count, one, many)
}
