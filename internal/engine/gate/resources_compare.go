package gate

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/model/fleet"
)

// limit says when a rise matters: by at least ratio, and by at least floor.
type limit struct {
	ratio, floor  float64
	symptom, unit string
}

// limits ask for a large effect, not for a significant one as Shift does. A restart changes all of
// these figures a little on every host, so enough hosts would make a harmless rise significant.
var limits = [resourceCount]limit{
	CPU:             {1.6, 0.03, "uses more processor time", " of a core"},
	Memory:          {2, 128 << 20, "uses more memory", ""},
	CPUPressure:     {3, 0.2, "waits longer for a processor", " of the time"},
	MemoryPressure:  {3, 0.2, "waits longer for memory", " of the time"},
	IOPressure:      {3, 0.2, "waits longer for I/O", " of the time"},
	Retransmissions: {3, 0.02, "retransmits more", " of segments"},
}

const (
	// A host is judged on its latest samples, at least minSamples and at most MaxUseSamples. The first
	// warmUpSamples after the change do not count. All that fits into the samplesPerSoak of one soak.
	warmUpSamples, minSamples, samplesPerSoak = 5, 6, 15
	// MaxUseSamples is the length of the longest period that is judged, in samples.
	MaxUseSamples = 12
	// periods is how many parts the samples are split into. A rise must show in each.
	periods = 3

	// A changed host is compared with its most similar unchanged hosts.
	minPeers, maxPeers = 2, 5
	// overHighest is by how much it must exceed even the highest of them.
	overHighest = 1.15
	// fading is the factor from each period to the next that shows a service which is still warming up.
	fading = 0.9
	// quietTraffic is a rate of TCP segments that needs no explanation.
	quietTraffic = 50
)

// MinMeasuredSoak is the shortest soak in which resource use is compared.
const MinMeasuredSoak = 30 * time.Second

// SampleEvery returns the interval between samples that gives a result within a soak, or 0 if the soak is too short.
func SampleEvery(soak time.Duration) time.Duration {
	if soak < MinMeasuredSoak {
		return 0
	}
	return min(soak/samplesPerSoak, time.Minute)
}

// hostsNeeded returns how many hosts must show a rise. Any other job on a host raises its pressure and
// the kernel's figures, so one host is not enough for those.
func (f Figure) hostsNeeded() int {
	ofUnit := f.Unit != WholeHost && (f.Resource == CPU || f.Resource == Memory)
	if ofUnit || f.Resource == Retransmissions {
		return 1
	}
	return 2
}

// UseComparison compares the resource use of changed hosts with that of unchanged hosts in the same periods.
type UseComparison struct {
	Changed, Unchanged []*HostUse
	// Every is the interval between samples.
	Every time.Duration
}

// Judge returns the first figure that is too high, or nil. peers has the hosts whose processor time
// could be compared, each with the number of unchanged hosts that it was compared with.
func (c UseComparison) Judge() (found *Excess, peers map[fleet.HostID]int) {
	var order []Figure
	excess, normal := map[Figure]*Excess{}, map[Figure]int{}
	peers = map[fleet.HostID]int{}
	for _, h := range c.Changed {
		for _, f := range h.Judged {
			r, ok := c.compare(h, f)
			if ok && f.Resource == CPU {
				peers[h.Host] = max(peers[h.Host], r.peers)
			}
			switch {
			case !ok:
			case r.excessive() && excess[f] == nil:
				order = append(order, f)
				excess[f] = &Excess{Figure: f, Hosts: []fleet.HostID{h.Host}, Now: r.now.mean(), Before: r.before, Others: r.others.mean(), Unchanged: r.peers}
			case r.excessive():
				excess[f].Hosts = append(excess[f].Hosts, h.Host)
			case r.raisedPeriods() < periods:
				normal[f]++
			}
		}
	}
	for _, f := range order {
		if n := len(excess[f].Hosts); n >= f.hostsNeeded() && n > normal[f] {
			return excess[f], peers
		}
	}
	return nil, peers
}

// Recovered reports whether all hosts of an excess are seen to be back near the expected value.
func (c UseComparison) Recovered(x *Excess) bool {
	recovered := 0
	for _, h := range c.Changed {
		if !slices.Contains(x.Hosts, h.Host) {
			continue
		}
		if r, ok := c.compare(h, x.Figure); ok && r.raisedPeriods() == 0 {
			recovered++
		}
	}
	return recovered == len(x.Hosts)
}

// series has a mean for each period.
type series [periods]float64

func (s series) mean() (mean float64) {
	for _, v := range s {
		mean += v / periods
	}
	return mean
}

// result is one figure of one changed host beside its peers.
type result struct {
	limit
	before float64
	// low is the lower quartile of the host's samples, which a short job does not raise.
	low   float64
	peers int
	// others is the peers' median. expected and highest are the median and the maximum of what they predict for the host.
	now, others, expected, highest series
}

func (r result) excessive() bool {
	now, expected := r.now.mean(), r.expected.mean()
	large := now >= r.ratio*expected && now >= expected+r.floor && now >= overHighest*r.highest.mean()
	lasting := r.raisedPeriods() == periods && r.raised(r.low, expected)
	overExpected := func(i int) float64 { return r.now[i] / (r.expected[i] + r.floor) }
	warmingUp := overExpected(1) < fading*overExpected(0) && overExpected(2) < fading*overExpected(1)
	return large && lasting && !warmingUp
}

// raised reports whether a value is at least halfway to an excess.
func (l limit) raised(value, expected float64) bool {
	return value > math.Sqrt(l.ratio)*expected+l.floor/4
}

func (r result) raisedPeriods() (n int) {
	for i, v := range r.now {
		if r.raised(v, r.expected[i]) {
			n++
		}
	}
	return n
}

// compare reports false if the host or too many of its peers lack the figure.
func (c UseComparison) compare(h *HostUse, f Figure) (result, bool) {
	w, long := c.window(h)
	if !long {
		return result{}, false
	}
	own, known := h.observe(f, w)
	if !known {
		return result{}, false
	}
	peers := c.peers(h.Role, f, w, own.before)
	if len(peers) < minPeers {
		return result{}, false
	}
	r := result{limit: limits[f.Resource], before: own.before, low: h.lowerQuartile(f, w), peers: len(peers), now: own.now}
	for i := range periods {
		var values, predicted []float64
		for _, p := range peers {
			values, predicted = append(values, p.now[i]), append(predicted, p.predict(own, f.Resource, i))
		}
		r.others[i], r.expected[i], r.highest[i] = median(values), median(predicted), slices.Max(predicted)
	}
	return r, true
}

// window is the time in which a host is judged.
type window struct{ from, to time.Time }

// window returns that of a changed host, and whether it is long enough.
func (c UseComparison) window(h *HostUse) (window, bool) {
	if len(h.Samples) == 0 {
		return window{}, false
	}
	w := window{h.Since.Add(warmUpSamples * c.Every), h.Samples[len(h.Samples)-1].To}
	if earliest := w.to.Add(-MaxUseSamples * c.Every); w.from.Before(earliest) {
		w.from = earliest
	}
	return w, w.to.Sub(w.from) >= minSamples*c.Every
}

// peers returns the unchanged hosts of a role whose past use is closest to before.
func (c UseComparison) peers(role string, f Figure, w window, before float64) (peers []observed) {
	for _, h := range c.Unchanged {
		if o, known := h.observe(f, w); known && h.Role == role {
			peers = append(peers, o)
		}
	}
	slices.SortStableFunc(peers, func(a, b observed) int {
		return cmp.Compare(math.Abs(a.before-before), math.Abs(b.before-before))
	})
	return peers[:min(len(peers), maxPeers)]
}

// observed is one figure of one host.
type observed struct {
	before       float64
	lifetime     time.Duration
	now, traffic series
}

// predict returns what a changed host would use in period i without the change, to judge by this
// unchanged one. It is never less than the unchanged host uses.
func (o observed) predict(changed observed, r Resource, i int) float64 {
	small := limits[r].floor / 10
	pastRatio := (changed.before + small) / (o.before + small)
	scale := 1.0
	// The mean of a much longer life covers other loads, unless both cover a whole day.
	samePast := min(o.lifetime, 24*time.Hour) <= changed.lifetime*5/4
	if samePast {
		scale = max(scale, pastRatio)
	}
	if r != Retransmissions { // a failover or a floating address brings more work
		scale = max(scale, (changed.traffic[i]+quietTraffic)/(o.traffic[i]+quietTraffic))
	}
	// Only processor time follows the load downwards, and only on hosts that do the same work.
	if r == CPU && samePast && pastRatio < limits[r].ratio {
		return scale * o.now[i]
	}
	return max(scale*o.now[i], changed.before)
}

// observe reports false if the figure is unknown before the change, or in one of the periods.
func (h *HostUse) observe(f Figure, w window) (observed, bool) {
	past, existed := h.Before[f.Unit]
	o := observed{before: past.Use[f.Resource], lifetime: past.Lifetime}
	if !existed || math.IsNaN(o.before) {
		return o, false
	}
	length := w.to.Sub(w.from) / periods
	for i := range periods {
		from := w.from.Add(time.Duration(i) * length)
		period := window{from, from.Add(length)}
		var known bool
		if o.now[i], known = h.mean(f, period); !known {
			return o, false
		}
		o.traffic[i], _ = h.mean(Figure{WholeHost, Traffic}, period)
	}
	return o, true
}

// mean reports false if samples cover less than a third of the period. The latest sample of another host may be one interval old.
func (h *HostUse) mean(f Figure, w window) (float64, bool) {
	var sum, covered float64
	length := w.to.Sub(w.from)
	for _, s := range h.Samples {
		overlap := (min(s.To.Sub(w.from), length) - max(s.From.Sub(w.from), 0)).Seconds()
		if overlap <= 0 {
			continue
		}
		if use, ran := s.Units[f.Unit]; ran && !math.IsNaN(use[f.Resource]) {
			sum, covered = sum+overlap*use[f.Resource], covered+overlap
		}
	}
	if covered < length.Seconds()/3 {
		return 0, false
	}
	return sum / covered, true
}

// lowerQuartile returns that of the samples that end in a window, or 0 if there are none.
func (h *HostUse) lowerQuartile(f Figure, w window) float64 {
	var values []float64
	for _, s := range h.Samples {
		if use, ran := s.Units[f.Unit]; ran && s.To.After(w.from) && !math.IsNaN(use[f.Resource]) {
			values = append(values, use[f.Resource])
		}
	}
	if len(values) == 0 {
		return 0
	}
	slices.Sort(values)
	return values[len(values)/4]
}

// median sorts values, which must not be empty.
func median(values []float64) float64 {
	slices.Sort(values)
	return (values[(len(values)-1)/2] + values[len(values)/2]) / 2
}
