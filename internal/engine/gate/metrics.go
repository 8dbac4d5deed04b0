package gate

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"math"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Metric is what hosts have shown of one of the policy's metrics.
type Metric struct {
	// Unknown says why it cannot be judged now, "" if it can.
	Unknown string
	Batches []Batch
	// Above are patched hosts over a limit that is a plain number, and Worst is the highest that
	// one of them has.
	Above []fleet.HostID
	Worst float64
	// Whole: the metric has one value for all hosts, Worst.
	Whole bool
	// Alerts names those that fire.
	Alerts string
}

// Batch is the hosts that got the patch in one short time, and those for which
// nothing changed meanwhile, over the very same minutes: so waves of load, drifts and
// outages befall both.
type Batch struct{ Patched, Control []Sample }

// Sample is what one host had on average before and after.
type Sample struct {
	Host          fleet.HostID
	Before, After float64
}

// Shift says how much the batches speak for a rise by more than the ratio, as the logarithm
// of an e-value: while there is none, it ever gets above x in one of 1/x rollouts at most.
//
// The patched hosts come one by one, each into its place among the control and those before
// it. While the patch changes nothing, any place is as likely as another, whatever the metric
// is: that is a p-value for each, independent of the others, and one bets on small ones. One
// bets alike on each idea of what a small value is: hosts of different kinds need different ones.
func Shift(batches []Batch, ratio float64) float64 {
	bets := []float64{0.1, 0.2, 0.4, 0.7}
	logs, logBets := make([]float64, len(bets)*bases), make([]float64, len(bets))
	for i, k := range bets {
		logBets[i] = math.Log(k)
	}
	for _, b := range batches {
		if len(b.Patched) == 0 { // no evidence either way, and small needs at least one sample
			continue
		}
		patched := slices.Clone(b.Patched)
		slices.SortFunc(patched, func(x, y Sample) int { return cmp.Compare(lot(x.Host), lot(y.Host)) })
		for j, base := range b.small() {
			for _, p := range b.places(patched, ratio, base) {
				logP := math.Log(p)
				for i, k := range bets {
					logs[j*len(bets)+i] += logBets[i] + (k-1)*logP
				}
			}
		}
	}
	most := slices.Max(logs)
	sum := 0.0
	for _, l := range logs {
		sum += math.Exp(l - most)
	}
	return most + math.Log(sum/float64(len(logs)))
}

// places are the p-values of a batch's patched hosts, which are given in the order of their lots.
func (b Batch) places(patched []Sample, ratio, base float64) []float64 {
	rise := func(s Sample) float64 { return math.Log((s.After + base) / (s.Before + base)) }
	among := make([]float64, 0, len(b.Control)+len(patched))
	for _, s := range b.Control {
		among = append(among, rise(s))
	}
	slices.Sort(among)
	out, logRatio := make([]float64, 0, len(patched)), math.Log(ratio)
	for _, s := range patched {
		is := rise(s) - logRatio
		from, _ := slices.BinarySearch(among, is)
		to, _ := slices.BinarySearchFunc(among[from:], is, func(a, b float64) int {
			if a > b {
				return 1
			}
			return -1
		})
		among = slices.Insert(among, from, is)
		higher, same := len(among)-1-from-to, 1+to
		out = append(out, (float64(higher)+lot(s.Host)*float64(same))/float64(len(among)))
	}
	return out
}

const bases = 4

// small are values that keep a rise from next to nothing from being endless: a tenth of what is usual.
// What is usual differs where some hosts are idle, or of another kind. None is of the highest quarter
// alone: a few hosts with wild values would hide what becomes of all others.
func (b Batch) small() [bases]float64 {
	var all []float64
	for _, s := range append(slices.Clone(b.Control), b.Patched...) {
		all = append(all, s.Before)
	}
	slices.Sort(all)
	sum, lower := 0.0, all[:(len(all)*9+9)/10]
	for _, v := range lower {
		sum += v
	}
	out := [bases]float64{all[len(all)/4], all[len(all)/2], all[len(all)*3/4], sum / float64(len(lower))}
	for i, v := range out {
		out[i] = max(v, 1e-9) / 10
	}
	return out
}

// lot draws a number above 0 and up to 1 for a host, always the same.
func lot(id fleet.HostID) float64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(id)) // it never fails
	x := h.Sum64()
	x ^= x >> 33
	x *= 0xff51afd7ed558ccd
	x ^= x >> 33
	return (float64(x>>11) + 1) / (1 << 53)
}

// metrics judges each of the policy's metrics, and says the worst.
func metrics(g policy.Gate, f Facts) *Finding {
	var worst *Finding
	for i, m := range f.Metrics {
		if found := judgeMetric(g, g.Metrics[i], m, f); found != nil && (worst == nil || found.Level.severity() > worst.Level.severity()) {
			worst = found
		}
	}
	return worst
}

func judgeMetric(g policy.Gate, asked policy.Metric, m Metric, f Facts) *Finding {
	switch {
	case m.Unknown != "":
		if found := judgeMetric(g, asked, Metric{Batches: m.Batches}, f); found != nil && found.Level == LevelRevert {
			return found // the batches that are known suffice
		}
		return &Finding{Level: LevelHold, Text: fmt.Sprintf("cannot check %s: %s", asked, m.Unknown)}
	case len(asked.Alerts) > 0:
		return judgeAlerts(asked, m, f)
	case m.Whole && m.Worst > asked.Max:
		return &Finding{Level: LevelHold, Text: fmt.Sprintf("metric %s is %s (limit: %s)", asked, short(m.Worst), short(asked.Max))}
	case asked.Ratio == 0 && len(m.Above) > 0:
		return &Finding{Level: LevelHold, Detail: ifAlone(len(m.Above)),
			Text: fmt.Sprintf("metric %s is too high on %s: %s (limit: %s)", asked, f.patchedHosts(m.Above), short(m.Worst), short(asked.Max))}
	case asked.Ratio == 0:
		return nil
	}
	e := Shift(m.Batches, asked.Ratio)
	levels := NewLevels(AllowanceOf(g).Metric)
	with, without := m.compared()
	var level Level
	switch {
	case e >= math.Log(levels.Revert) && with >= RevertHosts:
		level = LevelRevert
	case e >= math.Log(levels.Hold):
		level = LevelHold
	default:
		return nil
	}
	return &Finding{Level: level,
		Text:   fmt.Sprintf("metric %s rose by more than %s on %s, compared with the other hosts", asked, percent(asked.Ratio-1), humanize.Count(with, f.patched()+" host")),
		Detail: strings.TrimSuffix(fmt.Sprintf("compared with %s over the same period; %s; %s", hosts(without), chance(math.Exp(min(e, 700))), ifAlone(with)), "; ")}
}

// judgeAlerts holds: an alert says nothing of what the hosts without the patch would have done.
func judgeAlerts(asked policy.Metric, m Metric, f Facts) *Finding {
	switch {
	case m.Whole && m.Worst > asked.Max:
		return &Finding{Level: LevelHold, Text: fmt.Sprintf("%s %s (limit: %s): %s", short(m.Worst), firing(m.Worst, asked), short(asked.Max), m.Alerts)}
	case len(m.Above) > 0:
		return &Finding{Level: LevelHold, Detail: ifAlone(len(m.Above)),
			Text: fmt.Sprintf("%s new %s on %s: %s", short(m.Worst), firing(m.Worst, asked), f.patchedHosts(m.Above), m.Alerts)}
	}
	return nil
}

func firing(n float64, asked policy.Metric) string {
	if n == 1 {
		return strings.Replace(asked.String(), "alerts", "alert", 1) + " is firing"
	}
	return asked.String() + " are firing"
}

// compared is how many hosts with the patch were compared, and with how many others.
func (m Metric) compared() (with, without int) {
	for _, b := range m.Batches {
		with, without = with+len(b.Patched), max(without, len(b.Control))
	}
	return with, without
}
