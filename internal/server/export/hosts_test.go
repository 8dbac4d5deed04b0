package export

import (
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
)

func TestHostsEndWithTheirConditionAndCVEs(t *testing.T) {
	var out strings.Builder
	err := Hosts(&out, CSV, []api.Host{{Name: "web1", Condition: api.ConditionInNeed, Standing: api.StandingScheduled, CVEs: &api.HostCVEs{Total: 2, Packages: 2, KernelUnknown: true}}})
	if lines := strings.Fields(out.String()); err != nil || len(lines) != 2 || !strings.HasSuffix(lines[0], ",condition,standing,kernel_cves,package_cves") || !strings.HasSuffix(lines[1], ",in-need,scheduled,,2") {
		t.Errorf("got %q, %v", out.String(), err)
	}
}
