package fleetcmd

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/output"
)

func TestRevertAdvisesToAllowByTheRollout(t *testing.T) {
	r := api.Rollout{ID: "r7", Target: "kernel latest", Phases: map[string]int{"reverting": 1}}
	for name, tc := range map[string]struct {
		preview api.RevertPreview
		advises bool
	}{
		"a blocked kernel": {api.RevertPreview{Rollout: "r7", Blocks: []string{"kernel 6.1.192-2"}}, true},
		"an older server":  {api.RevertPreview{}, true},
		"nothing blocked":  {api.RevertPreview{Rollout: "r7"}, false},
	} {
		var out strings.Builder
		cmd := output.AddFlags(&cobra.Command{})
		cmd.SetOut(&out)
		if err := tellReverted(cmd, r, tc.preview); err != nil || strings.Contains(out.String(), "afloat unblock r7 ") != tc.advises {
			t.Errorf("%s: error %v, output %q", name, err, out.String())
		}
	}
}

func TestBundleTableMarksSuspects(t *testing.T) {
	table := bundleTable([]api.Bundle{{State: api.BundlePresent, Suspect: true}, {State: api.BundlePresent}})
	if at := slices.Index(table.Head, "STATE"); table.Rows[0][at] != "suspect" || table.Rows[1][at] != "present" {
		t.Errorf("rows %q", table.Rows)
	}
}
