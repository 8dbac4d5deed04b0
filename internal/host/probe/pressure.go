package probe

import (
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/base/safefile"
)

// pressure is the share of the last 10 seconds in which some program waited for a processor, a
// disk or memory, whichever was the most, in percent. Kernels without it say 0.
func pressure() (most float64) {
	for _, of := range []string{"cpu", "io", "memory"} {
		text, _ := safefile.ReadFile("/proc/pressure/" + of)
		most = max(most, waited(string(text)))
	}
	return most
}

// waited reads "some avg10=1.23 avg60=...".
func waited(text string) float64 {
	_, after, _ := strings.Cut(text, "some avg10=")
	number, _, _ := strings.Cut(after, " ")
	percent, _ := strconv.ParseFloat(number, 64) // 0 for none
	return percent
}
