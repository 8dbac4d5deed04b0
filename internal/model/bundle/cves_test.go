package bundle

import (
	"slices"
	"testing"
)

func TestWhatWasLeftToARebootStaysLeft(t *testing.T) {
	var on Manifest
	for _, id := range []string{"CVE-2026-0001", "CVE-2026-0002", "CVE-2026-0003"} {
		on.Evidence.Notes = append(on.Evidence.Notes, LeftNote(id, "it ran at boot"))
	}
	m := Manifest{CVEs: []string{"CVE-2026-0001"}}
	m.Evidence.Notes = []string{LeftNote("CVE-2026-0002", "it does not apply")}
	if m.Inherit(on); !slices.Equal(m.Left(), []string{"CVE-2026-0002", "CVE-2026-0003"}) || len(m.Evidence.Notes) != 2 {
		t.Errorf("%q", m.Evidence.Notes)
	}
}
