package ui

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/server"
)

const (
	curveEvery = 10 * time.Second
	curveMost  = 600 // points; of more every second one goes
)

// point is how strong the evidence against a patch was at a time.
type point struct {
	at time.Time
	e  float64
}

// curves are the evidence of each rollout since this server runs.
type curves struct {
	mu sync.Mutex
	of map[string][]point
}

func newCurves() *curves { return &curves{of: map[string][]point{}} }

func (c *curves) follow(ctx context.Context, s *server.Server) {
	for range wait.Poll(ctx, curveEvery) {
		if all, err := s.Rollouts(ctx); err == nil {
			seen := map[string]bool{}
			for _, r := range all {
				if seen[r.ID] = true; !r.Phase.Over() || c.last(r.ID) != r.Gate.E { // what ended it comes last
					c.add(r.ID, point{s.Now(), r.Gate.E})
				}
			}
			c.keep(seen)
		}
	}
}

func (c *curves) add(id string, p point) {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := append(c.of[id], p)
	if len(all) > curveMost {
		half := all[:0]
		for i := 0; i < len(all); i += 2 {
			half = append(half, all[i])
		}
		all = half
	}
	c.of[id] = all
}

// last is the evidence that is drawn last.
func (c *curves) last(id string) float64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if all := c.of[id]; len(all) > 0 {
		return all[len(all)-1].e
	}
	return 0
}

func (c *curves) keep(seen map[string]bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id := range c.of {
		if !seen[id] {
			delete(c.of, id)
		}
	}
}

func (c *curves) points(id string) []point {
	c.mu.Lock()
	defer c.mu.Unlock()
	return append([]point(nil), c.of[id]...)
}

// height is where an amount of evidence is drawn, from 100 for none to 0 for a hundred times what
// takes a patch off; each step is a power.
func height(e, reverts float64) float64 {
	top := math.Log10(max(reverts, 10) * 100)
	return 100 - 100*min(max(math.Log10(max(e, 1e-9)), 0)/top, 1)
}
