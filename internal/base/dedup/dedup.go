// Package dedup lets equal values share one copy, for types that package unique cannot compare.
package dedup

// Recent remembers the last few distinct values, which bounds its memory and the time of a lookup.
// The zero value is empty. It is not safe for concurrent use.
type Recent[T any] struct {
	values  [8]*T // the most recently used first
	scratch T     // passed to equal, so that the caller's value does not escape to the heap
}

// Share returns a shallow copy of v, or an earlier result that equals it. From then on, nobody
// may change the result or anything that v refers to.
func (r *Recent[T]) Share(v T, equal func(a, b *T) bool) *T {
	r.scratch = v
	for i, known := range r.values {
		if known != nil && equal(known, &r.scratch) {
			return r.promote(i, known)
		}
	}
	return r.promote(len(r.values)-1, new(v))
}

// promote drops the value at index i, and puts v first.
func (r *Recent[T]) promote(i int, v *T) *T {
	copy(r.values[1:], r.values[:i])
	r.values[0] = v
	return v
}
