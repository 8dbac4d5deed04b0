// Package ordering sorts short lists with little code. The compiler copies the algorithms of package
// slices for each type of element, and each copy adds about 20 kB to the agent, whose size is limited.
package ordering

import "sort"

// Sort is slices.SortStableFunc.
func Sort[T any](list []T, compare func(a, b T) int) {
	sort.SliceStable(list, func(i, j int) bool { return compare(list[i], list[j]) < 0 })
}
