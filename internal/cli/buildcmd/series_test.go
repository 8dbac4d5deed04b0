package buildcmd

import (
	"errors"
	"fmt"
	"testing"

	"github.com/afloat-project/afloat/internal/builder/kit"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
)

// Each thing that may be wrong with a real-time kernel's source says what to do about it.
func TestExplainSeries(t *testing.T) {
	hints := map[string]bool{}
	for _, err := range []error{&kit.NoSourceIndexError{File: "linux_1.debian.tar.xz"}, &kit.SourceGoneError{Err: errors.New("404")},
		&kit.HashError{Err: errors.New("mismatch")}, &kit.SeriesError{Err: errors.New("exit status 1")}} {
		h, ok := errors.AsType[*cmdutil.HintError](ExplainKit(fmt.Errorf("fetch: %w", err)))
		if !ok || hints[h.Hint] {
			t.Errorf("%T: hint %+v, want one of its own", err, h)
			continue
		}
		hints[h.Hint] = true
	}
	if hint := explainSeries(errors.New("disk full")); hint != "" {
		t.Errorf("any error gets the hint %q", hint)
	}
}
