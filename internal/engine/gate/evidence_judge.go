package gate

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
)

// HoldAt is the e-value at which admissions stop: at most one good rollout in
// twenty ever gets there.
const HoldAt = 20

// Level is what evidence amounts to.
type Level string

const (
	// LevelGo: the harm that Aim names would have shown by now, and did not.
	LevelGo Level = "go"
	// LevelInconclusive: no harm was seen, but too little was seen to tell. Its finding says so.
	LevelInconclusive Level = "inconclusive"
	// LevelHold: admit nobody until the evidence falls or a person decides; also without data.
	LevelHold Level = "hold"
	// LevelRevert: take the patch off.
	LevelRevert Level = "revert"
)

// With puts the level before its reason, unless it asks for nothing: then the reason says it all.
func (l Level) With(reason string) string {
	if l.severity() < LevelHold.severity() {
		return reason
	}
	return string(l) + ": " + reason
}

// Words is what the level says by itself.
func (l Level) Words() string {
	switch l {
	case LevelGo:
		return "no problems found, with enough data to confirm that the change is safe"
	case LevelInconclusive:
		return "no problems found"
	}
	return string(l)
}

// Levels are the e-values that verdicts turn at, and the excess that a wave
// must have been able to show.
type Levels struct {
	Hold   float64 `json:"hold"`
	Revert float64 `json:"revert"`
	// Hosts is how many distinct hosts must have crashed before a revert: one
	// host can be broken by itself.
	Hosts int `json:"hosts"`
	// Aim decides between go and inconclusive.
	Aim Aim `json:"aim"`
}

// Aim is the smallest harm that a rollout wants to be sure of not doing.
type Aim struct {
	// OnApply is in crashes per host the patch is applied to.
	OnApply float64 `json:"on_apply"`
	// Ratio is the steady crash rate over the upper end of the baseline.
	Ratio float64 `json:"ratio"`
}

// DefaultAim is one host in a thousand on apply, and three times the baseline.
func DefaultAim() Aim { return Aim{OnApply: 1.0 / 1000, Ratio: 3} }

// NewLevels are the levels for a chance of at most falseRevert (0 to 1) that a
// patch which crashes nobody is ever reverted.
func NewLevels(falseRevert float64) Levels {
	revert := 1 / falseRevert
	return Levels{Hold: min(HoldAt, revert), Revert: revert, Hosts: RevertHosts, Aim: DefaultAim()}
}

// Reason is why Judge says what it says, for people.
type Reason struct {
	// E is the e-value, at most math.MaxFloat64.
	E float64
	// Text is a short sentence without statistics. Detail has those.
	Text, Detail string
}

// Judge says what the evidence amounts to. Ask it once hosts run the patch:
// exposure of nobody is no data, and no data holds.
func Judge(e Evidence, l Levels) (Level, Reason) {
	log := e.Log()
	level, value := l.level(e, log), min(math.Exp(log), math.MaxFloat64)
	why := Reason{E: value, Text: "the crash rate is above normal: " + crashes(e.crashes()), Detail: e.sentence(value)}
	switch {
	case level == LevelHold && e.blank():
		why.Text, why.Detail = "no host has reported since the change was applied", ""
	case level == LevelHold && value >= l.Revert:
		why.Detail += "; " + needsHosts(l.Hosts)
	case level == LevelInconclusive:
		lack, detail := l.lacking(e)
		why.Text = e.summary() + ", but " + lack + " to confirm that the change is safe"
		why.Detail = strings.TrimSuffix(why.Detail+"; "+detail, "; ")
	case level == LevelGo:
		why.Text = e.summary() + ", and enough data to confirm that the change is safe"
	}
	return level, why
}

// crashes returns the number of counted crashes on hosts with the patch.
func (e Evidence) crashes() int { return e.Apply.Crashes + e.Steady.Crashes }

// summary describes crashes that are too few for a hold.
func (e Evidence) summary() string {
	if e.crashes() == 0 {
		return "no crashes"
	}
	return crashes(e.crashes()) + " that may be chance"
}

func (l Levels) level(e Evidence, log float64) Level {
	switch {
	case log >= math.Log(l.Revert) && len(e.Hosts) >= l.Hosts:
		return LevelRevert
	case log >= math.Log(l.Hold) || e.blank():
		return LevelHold
	case !l.enoughApply(e) || !l.enoughSteady(e):
		return LevelInconclusive
	}
	return LevelGo
}

// blank says that nothing at all was seen.
func (e Evidence) blank() bool {
	return e.Apply.Hours == 0 && e.Steady.Hours == 0 && len(e.Hosts) == 0
}

// lacking returns what a wave had too little of, and the smallest harm that it could detect.
func (l Levels) lacking(e Evidence) (lack, detail string) {
	harm := l.DetectableOnApply(e)
	switch {
	case tells(harm) && l.enoughApply(e):
		return "too little time", l.slow(e)
	case !tells(harm):
		return "too few hosts", ""
	}
	lack = "too few hosts"
	if !l.enoughSteady(e) {
		lack += " and too little time"
	}
	return lack, fmt.Sprintf("enough to detect crashes on 1 host in %s (goal: 1 in %s)", humanize.Thousands(math.Floor(1/harm)), humanize.Thousands(1/l.Aim.OnApply))
}

// tells says that a detectable harm is a number of use to a person, and not each host or every other.
func tells(onApply float64) bool { return onApply <= 0.5 }

// absurd is a ratio beyond which the number tells a person nothing.
const absurd = 1000

// slow is the harm over time that would have shown.
func (l Levels) slow(e Evidence) string {
	ratio := l.DetectableRatio(e)
	if ratio > absurd {
		return fmt.Sprintf("too short to detect even %s times the normal crash rate", humanize.Thousands(absurd))
	}
	return fmt.Sprintf("enough to detect %s times the normal crash rate (goal: %s times)", short(ratio), short(l.Aim.Ratio))
}

// String returns the statistics in words. Expected counts are those of the upper end of the baseline.
func (e Evidence) String() string { return e.sentence(e.E()) }

func (e Evidence) sentence(value float64) string {
	if e.crashes() == 0 {
		return e.quiet()
	}
	var parts []string
	if e.Apply.Crashes > 0 {
		parts = append(parts, fmt.Sprintf("%s %s (expected: %s)", crashes(e.Apply.Crashes), e.Apply.onHosts(), e.Apply.expected()))
	}
	if e.Steady.Crashes > 0 {
		parts = append(parts, fmt.Sprintf("%s in %s after the first 10 minutes (expected: %s)", crashes(e.Steady.Crashes), e.Steady.time(), e.Steady.expected()))
	}
	if v := e.Control; v.Patched > 0 {
		parts = append(parts, fmt.Sprintf("share of the fleet's crashes on hosts with the change: %d of %d (expected: %s)",
			v.Patched, v.Patched+v.Control, short(v.Share)))
	}
	return strings.Join(append(parts, chance(value)), "; ")
}

// quiet is the evidence of no crash.
func (e Evidence) quiet() string {
	const aMinute = 1.0 / 60
	switch {
	case e.Apply.Hours+e.Steady.Hours < aMinute:
		return "observed for less than a minute"
	case e.Apply.Hours < 0.95*ApplyWindow.Hours():
		return fmt.Sprintf("observed for only %s, added up over all hosts", humanize.Rounded(time.Duration((e.Apply.Hours+e.Steady.Hours)*float64(time.Hour))))
	}
	text := "no crashes " + e.Apply.onHosts()
	if e.Steady.Hours >= 1 {
		text += fmt.Sprintf(", or in %s after that", e.Steady.time())
	}
	if expected := e.Apply.Expected + e.Steady.Expected; expected >= 1 { // less says nothing to a person
		text += fmt.Sprintf(" (expected: %s)", short(expected))
	}
	return text
}

// onHosts is the exposure of an apply window as so many hosts that went through it.
func (t Tally) onHosts() string {
	n := int(math.Round(t.Hours / ApplyWindow.Hours()))
	if n < 2 || n < t.Crashes { // the hosts crashed early in their windows
		return "in the first 10 minutes"
	}
	return "in the first 10 minutes on " + hosts(n)
}

// expected returns the expected number of crashes, without a long run of zeros.
func (t Tally) expected() string {
	const smallest = 0.001
	if t.Expected < smallest {
		return "under " + short(smallest)
	}
	return short(t.Expected)
}

// time is the exposure as hours or days of all hosts together.
func (t Tally) time() string {
	if t.Hours < 48 {
		return short(t.Hours) + " host-hours"
	}
	return humanize.Thousands(t.Hours/24) + " host-days"
}

// chance says what E means, by Ville's inequality.
func chance(e float64) string {
	if e < 2 {
		return "this is common in harmless rollouts"
	}
	return fmt.Sprintf("the chance of this in a harmless rollout is at most 1 in %s", eText(e))
}

// eText keeps E readable: nobody needs to tell 10 million from more.
func eText(e float64) string {
	if e >= 1e7 {
		return "10 million"
	}
	if e >= 100 {
		return humanize.Thousands(math.Floor(e))
	}
	return short(e)
}

func crashes(n int) string { return humanize.Thousands(n) + humanize.Plural(n, " crash", " crashes") }

// short prints two significant digits, never as a power of ten: 0.002, 1.7, 23.
func short(x float64) string {
	if x == 0 || x >= 100 {
		return humanize.Thousands(x)
	}
	digits := 1 - int(math.Floor(math.Log10(x)))
	s := strconv.FormatFloat(x, 'f', max(0, digits), 64)
	if strings.Contains(s, ".") {
		s = strings.TrimRight(strings.TrimRight(s, "0"), ".")
	}
	return s
}
