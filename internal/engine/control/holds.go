package control

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// holdRules are the stop rules that hold a rollout, in the order of gate.StopRules.
// A check returns the reason for the hold, or "".
var holdRules = gate.Bind(gate.StageHold, map[string]func(*turn, *rollout.Rollout, gate.Finding) string{
	"second-person":      (*turn).grown,
	"kernel-fault":       (*turn).lastWords,
	"update-symptom":     (*turn).symptoms,
	"parent-reboot-lost": (*turn).liveRolloutHolds,
	"hosts-offline":      (*turn).hostsSilent,
	"hosts-revoked":      (*turn).hostsGone,
	"no-crash-detection": (*turn).hostsBlind,
	"hosts-stuck":        (*turn).hostsStuck,
	"update-hint":        (*turn).hinted,
	"inconclusive":       (*turn).inconclusive,
	"wave-approval":      (*turn).awaitsApproval,
})

// hold stops or releases admissions. A hold keeps its first words until another rule
// holds, or none, as most count on with the clock.
func (t *turn) hold(r *rollout.Rollout, verdict gate.Verdict) rollout.Change {
	if r.Hold.Rule == gate.RuleError {
		return rollout.Change{}
	}
	if h, code := t.holds(r, verdict); h.Rule != r.Hold.Rule || code != r.HoldCode() || causeChanged(r.Hold, h) {
		return rollout.Change{Phase: r.Phase, Hold: h}.WithCode(code)
	}
	return rollout.Change{}
}

// figures matches the parts of a metrics hold that change from one query to the next.
var figures = regexp.MustCompile(`( hosts?) \([^)]*\)|[0-9][0-9.,]*`)

// causeChanged reports whether a hold by the same rule has another cause now, and so needs new text.
func causeChanged(old, now rollout.Hold) bool {
	switch {
	case old == now:
		return false
	case now.Rule == gate.RuleMetrics:
		return figures.ReplaceAllString(old.Text, "$1") != figures.ReplaceAllString(now.Text, "$1")
	}
	return now.Rule == gate.RuleReboots || now.Rule == gate.RuleSymptom || now.Rule == gate.RuleHint // those change with the hosts that they name
}

// holds is the first reason in the list to admit nobody for now, if there is any.
// Rollouts that rest are not asked: see verdicts. Reasons that a
// person let the rollout go on past do not count, neither here nor in worst, which is
// the gate's gravest finding.
func (t *turn) holds(r *rollout.Rollout, verdict gate.Verdict) (rollout.Hold, reason.Code) {
	worst := gate.Finding{Level: gate.LevelInconclusive}
	passes := func(rule gate.Rule) bool { return r.Passes(rule) || t.outlived(r, rule) }
	if i := slices.IndexFunc(verdict.Findings, func(f gate.Finding) bool { return !passes(f.Rule) }); i >= 0 {
		worst = verdict.Findings[i]
	}
	for _, rule := range holdRules {
		if rule.Check == nil { // the gate has evaluated it
			if worst.Rule == rule.Rule && worst.Level == gate.LevelHold {
				return rollout.Hold{Rule: worst.Rule, Text: worst.Text}, worst.Code
			}
		} else if why := rule.Check(t, r, worst); why != "" && !passes(rule.Rule) {
			return rollout.Hold{Rule: rule.Rule, Text: why}, rule.Code
		}
	}
	return rollout.Hold{}, ""
}

// grown: it concerns more hosts by now than one person may change alone, and no other has let it go on.
func (t *turn) grown(r *rollout.Rollout, _ gate.Finding) string {
	n := 0
	if r.Most > 0 {
		n = t.Planner(r).Selected()
		if steps := t.State.SelectsBy(r.Person, r.Policy.Target, true); len(steps) > 1 {
			n = max(n, t.Inventory.SelectingAny(steps))
		}
	}
	if n <= r.Most {
		return ""
	}
	return fmt.Sprintf("the rollout has grown to %s (limit without approval: %d), so a second operator, not %s, must resume it", fleet.Count(n), r.Most, r.By)
}

// lastWords: the kernel of a host with the target has sent that it has a fault. That comes seconds before
// anything else does, and by a way on which others may write.
func (t *turn) lastWords(r *rollout.Rollout, _ gate.Finding) string {
	for _, id := range slices.Sorted(maps.Keys(t.Inventory.Words)) {
		w, counts := t.Inventory.WordsOf(id, t.Now)
		h := t.State.Decided(id)
		if place := h.In(r.ID); counts && place.Admitted() && w.At.After(place.Started) && (place.Leased || t.mayHaveFaulted(r, id, w.At)) {
			first, _, _ := strings.Cut(w.Text, "\n")
			return fmt.Sprintf("the kernel of %s reported a fault over netconsole: %s", t.Some([]fleet.HostID{id}), first)
		}
	}
	return ""
}

// liveRolloutHolds: hosts with the live patch whose reboots r pays off did not come
// back from a boot, and r would boot more of them.
func (t *turn) liveRolloutHolds(r *rollout.Rollout, _ gate.Finding) string {
	of := t.State.Rollout(r.Of)
	if of == nil || of.Hold.Rule != gate.RuleReboots {
		return ""
	}
	return fmt.Sprintf("live patch rollout %s, whose hosts this rollout reboots, is held: %s", of.ID, of.Hold)
}

// hostsSilent: hosts are not heard, on their way or in their soak. Those that are
// counted as crashed are left to the gate.
func (t *turn) hostsSilent(r *rollout.Rollout, _ gate.Finding) string {
	var silent []fleet.HostID
	w := t.attention(r)
	for _, id := range w.Silent {
		h := t.State.Decided(id)
		if phase := r.HostPhase(h.Phase, h.Wave); (phase != rollout.Done || t.State.Tries(r, h)) && !r.CrashedHost(id) {
			silent = append(silent, id)
		}
	}
	for _, id := range slices.Concat(w.Lost, w.Unleased, t.missingWitnesses(r, w.Shared)) {
		if !r.CrashedHost(id) { // not counted yet, as nobody else is heard
			silent = append(silent, id)
		}
	}
	if len(silent) == 0 { // the usual case needs no text
		return ""
	}
	return t.tooMany(r, silent, "went offline for more than "+humanize.Duration(r.Policy.Timeouts.Silent))
}

// missingWitnesses returns the hosts that went offline under another rollout's action, if the soak
// is over and they are half of the open wave or more. The remaining hosts then prove too little.
func (t *turn) missingWitnesses(r *rollout.Rollout, shared []fleet.HostID) []fleet.HostID {
	wave, opened := r.Current()
	if !opened || len(shared) == 0 || 2*len(shared) < r.Taken(wave) || !t.soaked(r) {
		return nil
	}
	return shared
}

// hostsGone: hosts went silent in the wave's soak and were revoked, which is what becomes of
// machines that a patch has hung. Others take their places once a person has said so.
func (t *turn) hostsGone(r *rollout.Rollout, _ gate.Finding) string {
	var gone []fleet.HostID
	for _, id := range t.Index.Revoked {
		if h := t.State.Decided(id); h != nil && h.Rollout == r.ID && t.Inventory.Revoked[id] && soaksStill(r, h) {
			gone = append(gone, id)
		}
	}
	return t.tooMany(r, gone, "went offline during the soak and got revoked")
}

// hostsBlind: hosts with the target could crash, and nobody would see it.
func (t *turn) hostsBlind(r *rollout.Rollout, _ gate.Finding) string {
	return t.tooMany(r, t.attention(r).Blind, "cannot detect crashes")
}

// hostsStuck: hosts take too long on their way. Under another hold they may wait
// for a permit, and get one first.
func (t *turn) hostsStuck(r *rollout.Rollout, _ gate.Finding) string {
	if heldOtherwise := r.Hold.Rule != "" && r.Hold.Rule != gate.RuleStuck; heldOtherwise || len(t.attention(r).Stuck) == 0 {
		return ""
	}
	limits := r.Policy.Timeouts
	limit := humanize.Duration(limits.Stuck)
	if r.Policy.Target.Disrupts() { // each step has a limit of its own
		limit = fmt.Sprintf("drain %s, boot %s, other steps %s", humanize.Duration(limits.Drain), humanize.Duration(limits.Boot), limit)
	}
	stuck := slices.DeleteFunc(slices.Clone(t.attention(r).Stuck), func(id fleet.HostID) bool {
		x := t.State.Decided(id).Trouble
		return x != nil && x.Suspects == "" // it waits for what someone else has stopped
	})
	return t.tooMany(r, stuck, "did not finish in time (limit: "+limit+")")
}

// inconclusive: the soak is over, the hosts have not shown enough, and the policy
// does not go on without that.
func (t *turn) inconclusive(r *rollout.Rollout, worst gate.Finding) string {
	switch {
	case worst.Level != gate.LevelInconclusive || r.Policy.Gate.OnInconclusive != policy.InconclusiveHold || !t.soaked(r):
		return ""
	case r.Hold.Rule == gate.RuleInconclusive:
		return r.Hold.Text // its words are known, and take long to find
	}
	return gate.Decide(r.Policy.Gate, t.Facts(r)).Why() + " (onInconclusive: hold)"
}

// awaitsApproval holds before a wave that needs approval. It does so even if the wave has no host
// to take, because later waves and late hosts would otherwise go ahead without any.
func (t *turn) awaitsApproval(r *rollout.Rollout, _ gate.Finding) string {
	if i, opened := r.Current(); !opened && i < len(r.Waves) && r.Policy.Waves[i].Approval {
		return "wave " + r.Waves[i].Name + " is waiting for approval"
	}
	return ""
}

// attention is what the last look at the hosts of a rollout has found.
func (t *turn) attention(r *rollout.Rollout) index.Watch {
	if w := t.Index.Watch[r.ID]; w != nil {
		return *w
	}
	return index.Watch{}
}

// tooMany holds for those of the hosts whose wave has more of them than may lag behind.
func (t *turn) tooMany(r *rollout.Rollout, ids []fleet.HostID, what string) string {
	in := map[int]int{}
	for _, id := range ids {
		in[t.State.Decided(id).In(r.ID).Wave]++
	}
	ids = slices.DeleteFunc(slices.Clone(ids), func(id fleet.HostID) bool {
		w := t.State.Decided(id).In(r.ID).Wave
		return in[w] <= r.Policy.Waves[w].Stragglers.Of0(r.Taken(w))
	})
	if len(ids) == 0 {
		return ""
	}
	return fmt.Sprintf("%s (%s) %s", fleet.Count(len(ids)), t.Some(ids), what)
}
