package wire

import (
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/model/packages"
)

func TestFailedAlone(t *testing.T) {
	long := HealthCheck{Kind: HTTPCheck, Target: "http://localhost/" + strings.Repeat("a", MaxLeftOutDetail)}
	checks := HealthChecks{{Kind: UnitCheck, Target: "shop.service"}, long}
	for failure, want := range map[string]bool{
		"health check failed: check unit shop.service: no such unit":                                     true, // as released agents report it
		"the agent reverted the live patch because a health check failed: check unit shop.service: down": true,
		Line(packages.Unhealthy+long.Failure("status 500"), MaxLeftOutDetail):                            true,
		"health check failed: nginx.service failed; check unit shop.service: down":                       false,
		"health check failed: check unit other.service: down":                                            false,
		"": false,
	} {
		if got := checks.FailedAlone(failure); got != want {
			t.Errorf("FailedAlone(%q) = %v", failure, got)
		}
	}
}
