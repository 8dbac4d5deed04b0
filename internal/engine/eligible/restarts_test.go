package eligible

import (
	"testing"

	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestOnlyOlderAgentsIgnoreRestartRules(t *testing.T) {
	listed := wire.Updates{Digest: "d"}
	for name, c := range map[string]struct {
		report wire.Report
		want   bool
	}{
		"released agent":         {wire.Report{Protocol: wire.Protocol, Updates: listed}, true},
		"early protocol":         {wire.Report{Protocol: 2}, true},
		"first report":           {wire.Report{Protocol: wire.Protocol}, false},
		"has not looked yet":     {wire.Report{Protocol: wire.Protocol, Updates: listed, RestartRules: true}, false},
		"describes its services": {wire.Report{Protocol: wire.Protocol, Updates: listed, Services: &wire.Services{}}, false},
	} {
		if got := IgnoresRestartRules(&c.report); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
