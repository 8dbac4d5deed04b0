package settings

import (
	"fmt"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/syntax"
)

// maxDoubts keeps a generated file from filling the screen.
const maxDoubts = 10

// doubt notes why a valid value probably does not do what its author meant. It does nothing without a text.
func (s *Settings) doubt(n *syntax.Node, text string) {
	if text != "" {
		s.doubts = append(s.doubts, fmt.Sprintf("line %d: %s", n.Line, text))
	}
}

// warnOfDoubts turns the doubts about the file that has just been read into warnings.
func (s *Settings) warnOfDoubts(path string) {
	for _, text := range s.doubts[:min(len(s.doubts), maxDoubts)] {
		s.warn("%s: %s", path, text)
	}
	if more := len(s.doubts) - maxDoubts; more > 0 {
		s.warn("%s has %s", path, humanize.Count(more, "more doubtful value"))
	}
	s.doubts = nil
}
