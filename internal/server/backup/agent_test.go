package backup

import (
	"bytes"
	"os/exec"
	"testing"
)

// TestAgentDoesNotLinkAge protects the agent's size. The afloat command is the control.
func TestAgentDoesNotLinkAge(t *testing.T) {
	for program, want := range map[string]bool{"afloat-agent": false, "afloat": true} {
		deps, err := exec.CommandContext(t.Context(), "go", "list", "-deps", "../../../cmd/"+program).Output()
		must(t, err)
		if got := bytes.Contains(deps, []byte("filippo.io/age")); got != want {
			t.Errorf("%s links age: %t, want %t", program, got, want)
		}
	}
}
