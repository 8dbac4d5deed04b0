package bundle

import (
	"slices"
	"strings"
)

// notRunMark starts the evidence of a bundle without a boot test. It is text and not a field,
// because released agents refuse a manifest with a field that they do not know.
const notRunMark = "not run: "

// BootTestNotRun returns the boot test evidence of a bundle that is signed without one.
func BootTestNotRun(reason string) []string { return []string{notRunMark + reason} }

// BootTestPassed reports whether evidence, a manifest's Evidence.BootTest, records a boot test.
// A bundle that fails the test is never signed, and early bundles record nothing.
func BootTestPassed(evidence []string) bool {
	return len(evidence) > 0 && !slices.ContainsFunc(evidence, func(line string) bool { return strings.HasPrefix(line, notRunMark) })
}
