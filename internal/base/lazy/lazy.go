// Package lazy does costly work at its first use, and keeps the result. A regular expression with a large repeat
// count, such as {0,200}, takes about 60 KB once compiled, and the agent rarely needs most of them.
// Compiling all patterns at the start would also take a third of the time of a short command.
package lazy

import (
	"regexp"
	"sync"
)

// Regexp returns a function that compiles pattern once. It panics if the pattern is invalid.
func Regexp(pattern string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
}
