package cvecmd

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/model/cve"
)

func TestReportNamesEachUnfixedCVE(t *testing.T) {
	all := []fixed{
		{ID: "CVE-2026-0001", State: "reboot", Why: "n is removed", Next: &cve.Advice{CVE: "CVE-2026-0001", Shield: []string{"x"}, FixedIn: "6.1.177"}},
		{ID: "CVE-2026-0002", State: "no-commit", Next: &cve.Advice{CVE: "CVE-2026-0002", Unshielded: []string{"y"}, FixedIn: "6.1.177"}},
		{ID: "CVE-2026-0005", State: "live", Commit: "CVE-2026-0005.patch", Warnings: []string{"lock order"}},
		{ID: "CVE-2026-0003", State: "not-asked"},
		{ID: "CVE-2026-0004", State: string(cve.NotLoaded)},
	}
	for _, without := range [][]string{nil, {"6.1.0-47-amd64"}} {
		var out strings.Builder
		cmd := output.AddFlags(&cobra.Command{})
		cmd.SetOut(&out)
		err := reportFixes(cmd, all, without)
		if refused := cmdutil.ExitCode(err) == cmdutil.ExitRefused; refused != (without != nil) {
			t.Errorf("kernels without a patch: %v, error: %v", without, err)
		}
		if err != nil {
			cmdutil.Report(&out, err)
		}
		for _, once := range []string{"n is removed", "CVE-2026-0005.patch", "review before the rollout: lock order\n", "no commit found: CVE-2026-0002", "CVE-2026-0003", "CVE-2026-0004", "afloat cve shield --cve CVE-2026-0001 --module x --start"} {
			if strings.Count(out.String(), once) != 1 {
				t.Errorf("want %q once in:\n%s", once, &out)
			}
		}
		if !strings.HasSuffix(out.String(), "CVE-2026-0001, CVE-2026-0002: reboot into kernel 6.1.177 or later, which has the fix\n") {
			t.Errorf("the output does not end with the fixed kernel:\n%s", &out)
		}
	}
}
