package hook

import (
	"strings"
	"testing"
)

func TestLastLineIsBounded(t *testing.T) {
	var l LastLine
	for range 1000 {
		if _, err := l.Write([]byte(strings.Repeat("x", 1000))); err != nil {
			t.Fatal(err)
		}
	}
	if n := len(l.Last()); n != maxLine {
		t.Errorf("%d bytes are kept, want %d", n, maxLine)
	}
	if _, err := l.Write([]byte("\n\nnext\n\n")); err != nil || l.Last() != "next" {
		t.Errorf("%q, want the last line that is not empty", l.Last())
	}
}
