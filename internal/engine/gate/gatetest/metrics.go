// Package gatetest plays what hosts show a gate, for its tests and its benchmark.
package gatetest

import (
	"fmt"
	"math"
	"math/rand/v2"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Metric is a rollout in four batches over a fleet whose load has a daily wave, drifts, and noise that
// lasts; hosts differ by an order of magnitude. The patch multiplies the metric by a factor.
func Metric(seed uint64, hosts int, factor float64) []gate.Batch {
	r := rand.New(rand.NewPCG(seed, 3))
	level, noise := make([]float64, hosts), make([]float64, hosts)
	for i := range level {
		level[i], noise[i] = math.Exp(r.NormFloat64()), r.NormFloat64()
	}
	var out []gate.Batch
	at, drift := r.Float64(), r.NormFloat64()*0.2
	patched := 0
	for _, share := range []float64{0.02, 0.1, 0.3, 0.6} {
		until := max(patched+1, int(share*float64(hosts)))
		wave := func(t float64) float64 { return math.Exp(math.Sin(2*math.Pi*t) + drift*t) }
		var b gate.Batch
		for i := range level {
			s := gate.Sample{Host: fleet.HostID(fmt.Sprint(seed, "/", i)), Before: level[i] * wave(at) * math.Exp(0.2*noise[i])}
			noise[i] = 0.8*noise[i] + 0.6*r.NormFloat64()
			s.After = level[i] * wave(at+0.05) * math.Exp(0.2*noise[i])
			if i >= patched && i < until {
				s.After *= factor
				b.Patched = append(b.Patched, s)
			} else {
				b.Control = append(b.Control, s)
			}
		}
		patched, at = until, at+0.2
		out = append(out, b)
	}
	return out
}
