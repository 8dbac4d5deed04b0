package cputest

import "os"

// Size returns the size of a benchmark's input. It is the small one if AFLOAT_SMALL is set, as in the release
// check, which only shows that the benchmark still works.
func Size(full, small int) int {
	if os.Getenv("AFLOAT_SMALL") != "" {
		return small
	}
	return full
}
