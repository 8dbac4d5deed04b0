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

// Targets returns the objects that a live patch touches, sorted: "vmlinux" and the names of modules.
// It includes those that have callbacks but no replaced function.
func (m Manifest) Targets() []string {
	var names []string
	for _, f := range m.Functions {
		names = append(names, f.Object)
	}
	for _, c := range m.Callbacks {
		names = append(names, c.Object)
	}
	for _, module := range m.Modules {
		names = append(names, module.Name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}
