package httpapi

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/server/attention"
)

func TestSuggestedCommandsSurviveTheShell(t *testing.T) {
	for name, want := range map[string][]string{
		"web1": {"web1"}, "Bob's PC (old)": {"Bob's PC (old)"}, "$HOME *": {"$HOME *"}, "-x": {"--", "-x"},
	} {
		var n api.Overview
		n.Fleet.Silent, n.Fleet.Unheard = 1, []string{name}
		all, _ := attention.OfFleet(n, attention.Findings{})
		out, err := exec.Command("sh", "-c", `printf '%s\n' `+all[0].Do).Output()
		if got := strings.Split(strings.TrimSpace(string(out)), "\n"); err != nil || !slices.Equal(got, append([]string{"afloat", "host", "explain"}, want...)) {
			t.Errorf("%s becomes %q: %v", all[0].Do, got, err)
		}
	}
}
