package wire

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/signals"
)

// A remote client chooses a hint's path, so no hint may get a report refused.
func TestSignalsAreCutAndNeverRefused(t *testing.T) {
	text := "\x1b[2J\n" + strings.Repeat("x", 5000)
	subject, good := signals.Subject{Kind: signals.Kind(text), Unit: text, Name: text}, packages.Package{Name: "django", Arch: "all", Version: "2"}
	hint := signals.Hint{Subject: subject, Nonce: text, Detail: text, Errors: text, Suspects: slices.Repeat([]packages.Package{{Name: "a; reboot"}, good}, 50)}
	names := slices.Repeat([]string{text}, 100)
	r := Report{Hints: slices.Repeat([]signals.Hint{hint}, 100), Seen: &Seen{Nonce: text, Working: slices.Repeat([]signals.Subject{subject}, 100), More: -1,
		Unchecked: names, Untested: names, Workloads: signals.Revived{Started: names, Ended: names}}}
	if err := r.bound(); err != nil {
		t.Fatal(err)
	}
	data, err := json.Marshal(r)
	if err != nil || len(data) > 48<<10 || strings.Contains(string(data), `\u001b`) {
		t.Errorf("the report has %d bytes, or an escape sequence: %v", len(data), err)
	}
	first := r.Hints[0]
	if len(r.Hints) != signals.MaxHints || strings.Contains(first.Name+first.Detail, "\n") || r.Seen.More != 0 {
		t.Errorf("%d hints, the first is %+v, and %d more work", len(r.Hints), first, r.Seen.More)
	}
	if !slices.Equal(slices.Compact(first.Suspects), []packages.Package{good}) {
		t.Errorf("suspects: %v", first.Suspects)
	}
	if hint.Suspects[0] == good {
		t.Error("the agent's own hint was changed")
	}
}
