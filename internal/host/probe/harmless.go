package probe

import (
	"context"

	"github.com/afloat-project/afloat/internal/host/configtest"
)

func (h *Host) tester(config string) *configtest.Tester {
	return &configtest.Tester{Root: h.Root, Dir: config, Ask: h.Ask, Run: h.Run, ReadOnly: h.ReadOnly}
}

// ExamineConfiguration returns the result of one unit's configuration test. The caller must be about to start the unit, or have done so.
func (h *Host) ExamineConfiguration(ctx context.Context, config, unit string) configtest.Result {
	if h.Bare {
		return configtest.Result{}
	}
	return h.tester(config).Examine(ctx, []string{unit}, []string{unit})[unit]
}
