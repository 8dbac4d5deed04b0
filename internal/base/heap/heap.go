// Package heap keeps things so that the first of them is always at hand.
package heap

// Heap holds its first element at index 0; the others are in no order. The zero
// value is empty.
type Heap[T interface{ Before(T) bool }] []T

// Push adds an element.
func (h *Heap[T]) Push(x T) {
	all := append(*h, x)
	i := len(all) - 1
	for i > 0 && x.Before(all[(i-1)/2]) {
		all[i] = all[(i-1)/2]
		i = (i - 1) / 2
	}
	all[i] = x
	*h = all
}

// Pop removes and returns the first element. There must be one.
func (h *Heap[T]) Pop() T {
	all := *h
	first, last, i := all[0], len(all)-1, 0
	moved := all[last]
	for 2*i+1 < last {
		least := 2*i + 1
		if least+1 < last && all[least+1].Before(all[least]) {
			least++
		}
		if !all[least].Before(moved) {
			break
		}
		all[i] = all[least]
		i = least
	}
	all[i] = moved
	*h = all[:last]
	return first
}
