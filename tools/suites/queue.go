package main

import (
	"cmp"
	"slices"
)

const lanes = 2

// queue decides which step starts next.
type queue struct{ waiting, running []step }

// newQueue puts the steps that run alone last, when the others have built their images.
// Within each group the longest goes first, so that the lanes end together.
func newQueue(steps []step) *queue {
	return &queue{waiting: slices.SortedStableFunc(slices.Values(steps), func(a, b step) int {
		return cmp.Or(cmp.Compare(a.width(), b.width()), cmp.Compare(b.Minutes, a.Minutes))
	})}
}

// width returns the number of lanes that the step takes.
func (s step) width() int {
	if s.Alone {
		return lanes
	}
	return 1
}

// take returns the steps that may start now, and counts them as running.
func (q *queue) take() (started []step) {
	for {
		i := slices.IndexFunc(q.waiting, q.fits)
		if i < 0 {
			return started
		}
		started = append(started, q.waiting[i])
		q.running = append(q.running, q.waiting[i])
		q.waiting = slices.Delete(q.waiting, i, i+1)
	}
}

func (q *queue) fits(s step) bool {
	used := s.width()
	for _, other := range q.running {
		if s.Lock != "" && s.Lock == other.Lock {
			return false
		}
		used += other.width()
	}
	return used <= lanes
}

func (q *queue) finish(name string) {
	q.running = slices.DeleteFunc(q.running, func(s step) bool { return s.Name == name })
}
