package gate

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Facts are what a verdict rests on.
type Facts struct {
	// Exposed is how many hosts ever ran the patch in this rollout.
	Exposed int
	// Wider: a revert reaches hosts beyond those.
	Wider bool
	// Action is set if the target is not a live patch. It changes only the wording.
	Action bool
	// HoursWithin is their host-hours, each at most the cap's time after apply.
	HoursWithin float64
	// Crashed are the hosts that crashed within the cap's time after apply.
	Crashed []fleet.HostID
	// Words is how the first of those crashes begins, "" for unknown.
	Words string
	// After is how long that host had the patch when it crashed.
	After time.Duration
	// Elsewhere is what other rollouts of the same live patch have shown.
	Elsewhere Elsewhere
	// Signatures are the crash signatures on patched hosts; Elsewhere those
	// seen without the patch.
	Signatures []Signature
	// Failed is how many hosts of the open wave could not apply, of at most Allowed, and
	// Failure the last that did.
	Failed, Allowed int
	Failure         Failure
	// FailedWave is the name of the wave that Failed counts.
	FailedWave string
	// Unhealthy are the hosts that failed their health checks after a package update, and
	// Updated counts the other hosts that have it.
	Unhealthy []Failure
	Updated   int
	// Down are the hosts that the change has left broken. DownByRevert includes those of them that broke when it was reverted.
	Down         []Failure
	DownByRevert []fleet.HostID
	// Evidence is what the e-values rest on, nil when nobody runs the patch yet.
	Evidence *Evidence
	// Boots are the boots that nobody explained, nil when there were none, and
	// Hours how long hosts have had the patch, all together.
	Boots *Boots
	Hours float64
	// Reboots are the boots that hosts with the patch came back from, or did not.
	Reboots Reboots
	// Metrics are those of the policy, in its order; none where nobody asks for them.
	Metrics []Metric
	// Resources is the comparison of resource use with unchanged hosts.
	Resources Resources
	// Anew are those of some hosts under whose names others have joined since, nil if
	// nobody knows. A name is the new host's own word: it makes a revert a hold, no less.
	Anew func([]fleet.HostID) []fleet.HostID
	// Terse leaves out the sentence about evidence that asks for nothing: to write it
	// takes longer than to find the verdict.
	Terse bool
	// Name is what people call a host; nil leaves its id.
	Name func(fleet.HostID) string
}

// Signature is one crash signature and where it was seen.
type Signature struct {
	Sum       string         `json:"sum"`
	Hosts     []fleet.HostID `json:"hosts"`
	Elsewhere bool           `json:"elsewhere,omitempty"` // also without the patch, on two hosts
	// Told is the first host without the patch that told of it: one host's word
	// does not excuse the others.
	Told fleet.HostID `json:"told,omitempty"`
}

// ToldBy says that the host is known to have had such a crash.
func (s Signature) ToldBy(host fleet.HostID) bool {
	return s.Told == host || slices.Contains(s.Hosts, host)
}

// ToldByNoOther says that no other host is known to have had one.
func (s Signature) ToldByNoOther(host fleet.HostID) bool {
	return !s.Elsewhere && (s.Told == "" || s.Told == host) && !slices.ContainsFunc(s.Hosts, func(id fleet.HostID) bool { return id != host })
}

// Finding is the result of one stop rule.
type Finding struct {
	Rule Rule `json:"rule"`
	// Code is the name of the rule's row in StopRules.
	Code  reason.Code `json:"code,omitempty"`
	Level Level       `json:"level"`
	// Text is one short sentence without statistics. Detail has those, and is often empty.
	Text   string `json:"text"`
	Detail string `json:"detail,omitempty"`
}

// Verdict is what all rules together say: the worst of them, worst first.
type Verdict struct {
	Level    Level     `json:"level"`
	Findings []Finding `json:"findings,omitempty"`
	E        float64   `json:"e,omitempty"`
}

// String is the verdict with the sentence of the rule that decided it.
func (v Verdict) String() string {
	if len(v.Findings) == 0 {
		return v.Level.Words()
	}
	return v.Level.With(v.Findings[0].Text)
}

// Why is the sentence of the rule that decided.
func (v Verdict) Why() string {
	if len(v.Findings) == 0 {
		return ""
	}
	return v.Findings[0].Text
}

// severity orders levels: what a fleet must heed first is highest.
func (l Level) severity() int {
	return slices.Index([]Level{LevelGo, LevelInconclusive, LevelHold, LevelRevert}, l)
}

// Decide judges the facts by the policy's gate.
func Decide(g policy.Gate, f Facts) Verdict {
	var v Verdict
	for i := range StopRules {
		if judge := StopRules[i].judge; judge != nil {
			found, e := judge(g, f)
			if v.E += e; found != nil { // only the crash evidence returns an e-value
				found.Rule, found.Code = StopRules[i].Rule, StopRules[i].Code()
				v.Findings = append(v.Findings, *found)
			}
		}
	}
	slices.SortStableFunc(v.Findings, func(a, b Finding) int { return b.Level.severity() - a.Level.severity() })
	v.Level = LevelInconclusive
	if len(v.Findings) > 0 {
		v.Level = v.Findings[0].Level
	}
	return v
}

// hardCap is the rule "more than 1 per 1000: take it off". It counts the hosts that
// crashed within the cap's time after apply, less those that the baseline explains, per
// host exposed. One crash among a hundred thousand hosts in a day is under the cap; one
// crash of a single canary is above it. If an excess may be chance, or the fault of a
// single host, the rule only holds. mayBeChance is how likely the crashes may be
// under the baseline for a revert.
func hardCap(g policy.Gate, f Facts, mayBeChance float64) *Finding {
	n := len(f.Crashed)
	if n == 0 || f.Exposed == 0 {
		return nil
	}
	c := g.Crashes
	expected := BaselineOf(c).Expected(f.HoursWithin)
	excess := (float64(n) - expected) / float64(f.Exposed)
	if excess <= c.Cap.Excess {
		return nil
	}
	text := capText(c.Cap.Within, c.Cap.Excess, f)
	if chance := poissonTail(n, expected); chance > mayBeChance {
		return &Finding{Level: LevelHold, Text: text, Detail: fmt.Sprintf("not enough for a revert: %s of harmless rollouts have this many crashes", percent(chance))}
	}
	if n < RevertHosts && (f.Exposed > 1 || f.Wider || f.Elsewhere.Proven) { // what one host says moves no other
		return &Finding{Level: LevelHold, Text: text, Detail: needsHosts(RevertHosts)}
	}
	return &Finding{Level: LevelRevert, Text: text}
}

// capText describes the crashes over the cap, and ends with the first line of the first crash.
func capText(within time.Duration, limit float64, f Facts) string {
	var text string
	switch who := Some(f.Crashed, f.Name); {
	case len(f.Crashed) > 1:
		text = fmt.Sprintf("%d of %s (%s) crashed within %s of %s", len(f.Crashed), hosts(f.Exposed), who, humanize.Duration(within), f.patching())
	case f.After < time.Second:
		text = fmt.Sprintf("%s crashed right after %s", who, f.patching())
	default:
		text = fmt.Sprintf("%s crashed %s after %s", who, humanize.Rounded(f.After.Round(time.Second)), f.patching())
	}
	text += fmt.Sprintf(" (limit: %s of hosts)", percent(limit))
	if f.Words != "" {
		text += ": " + f.Words
	}
	return text
}

func needsHosts(n int) string {
	return fmt.Sprintf("a revert needs crashes on %s, because one host can be faulty by itself", hosts(n))
}

// patching names the moment at which a host got the target.
func (f Facts) patching() string {
	if f.Action {
		return "the change"
	}
	return "patching"
}

// patched is the adjective for a host that has the target.
func (f Facts) patched() string {
	if f.Action {
		return "updated"
	}
	return "patched"
}

// patchedHosts counts and names hosts that have the target: 2 patched hosts (h1, h2).
func (f Facts) patchedHosts(ids []fleet.HostID) string {
	return fmt.Sprintf("%s (%s)", humanize.Count(len(ids), f.patched()+" host"), Some(ids, f.Name))
}

// LevelsOf are the levels that the policy's part for the evidence gives.
func LevelsOf(g policy.Gate) Levels {
	return NewLevels(AllowanceOf(g).Evidence)
}

// evidence is what the e-values say, and E itself.
func evidence(g policy.Gate, f Facts) (*Finding, float64) {
	if f.Evidence == nil {
		return nil, 0
	}
	levels := LevelsOf(g)
	if log := f.Evidence.Log(); f.Terse {
		if level := levels.level(*f.Evidence, log); level.severity() < LevelHold.severity() {
			return &Finding{Level: level}, min(math.Exp(log), math.MaxFloat64)
		}
	}
	level, why := Judge(*f.Evidence, levels)
	if level == LevelHold && f.Evidence.blank() {
		level = LevelInconclusive // the hosts have only just got it
	}
	found := &Finding{Level: level, Text: why.Text, Detail: why.Detail}
	if level.severity() < LevelHold.severity() {
		found.Text = unsigned(f, found.Text)
	} else if ids := f.Evidence.Hosts; len(ids) == hostsNamed { // more may have crashed than are named
		found.Text += " (" + SomeOf(ids, f.Evidence.crashes(), f.Name) + ")"
	} else if len(ids) > 0 {
		found.Text += " (" + Some(ids, f.Name) + ")"
	}
	return found, why.E
}

// signatureHosts is on how many hosts the same new crash holds a rollout.
const signatureHosts = 2

func signatures(_ policy.Gate, f Facts) *Finding {
	for _, s := range f.Signatures {
		if len(s.Hosts) >= signatureHosts && !s.Elsewhere {
			return &Finding{Level: LevelHold, Text: fmt.Sprintf("%s had the same new crash (signature %.12s)", f.patchedHosts(s.Hosts), s.Sum),
				Detail: "this crash is not known from hosts without the change"}
		}
	}
	return nil
}

// ifAlone returns the detail for a finding on n hosts, which is empty for more than one.
func ifAlone(n int) string {
	if n != 1 {
		return ""
	}
	return "only one host is affected, so the host itself may be the cause"
}

// Failure is what one host could not do.
type Failure struct {
	Host   fleet.HostID `json:"host"`
	Reason string       `json:"reason"`
}

func failures(_ policy.Gate, f Facts) *Finding {
	if f.Failed == 0 || f.Failed <= f.Allowed {
		return nil
	}
	text := fmt.Sprintf("%s failed in wave %s (limit: %d)", hosts(f.Failed), f.FailedWave, f.Allowed)
	if f.Failure.Host != "" {
		text += fmt.Sprintf("; %s: %s", Some([]fleet.HostID{f.Failure.Host}, f.Name), f.Failure.Reason)
	}
	return &Finding{Level: LevelHold, Text: text, Detail: ifAlone(f.Failed)}
}

func hosts(n int) string { return humanize.Thousands(n) + humanize.Plural(n, " host", " hosts") }

// named is how many hosts a sentence names.
const named = 3

// Some names the first few of the hosts. name may be nil.
func Some(ids []fleet.HostID, name func(fleet.HostID) string) string {
	return SomeOf(ids, len(ids), name)
}

// SomeOf is Some where ids are the first of n.
func SomeOf(ids []fleet.HostID, n int, name func(fleet.HostID) string) string {
	var out []string
	for _, id := range ids[:min(named, len(ids))] {
		if name == nil {
			out = append(out, string(id))
		} else {
			out = append(out, name(id))
		}
	}
	return humanize.List(out, named, n)
}
