package main

import (
	"cmp"
	"slices"
)

// capacity is the processor time that running steps may claim, in percent of one core. It is more than
// two cores have, because every step waits at times: three steps keep both cores busy.
const capacity = 300

// queue decides which step starts next.
type queue struct{ waiting, running []step }

// newQueue puts the steps that run alone last: by then the others have built their images, which takes one core.
// Within each group the longest goes first, so that no long step runs by itself at the group's end.
func newQueue(steps []step) *queue {
	return &queue{waiting: slices.SortedStableFunc(slices.Values(steps), func(a, b step) int {
		switch {
		case a.Alone == b.Alone:
			return cmp.Compare(b.Minutes, a.Minutes)
		case a.Alone:
			return 1
		default:
			return -1
		}
	})}
}

// width returns the part of the capacity that the step claims.
func (s step) width() uint {
	return min(cmp.Or(s.CPU, 100), capacity)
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
		if s.Alone || other.Alone || (s.Lock != "" && s.Lock == other.Lock) {
			return false
		}
		used += other.width()
	}
	return used <= capacity
}

func (q *queue) finish(name string) {
	q.running = slices.DeleteFunc(q.running, func(s step) bool { return s.Name == name })
}
