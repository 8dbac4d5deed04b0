package sim

import (
	"errors"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/model/wire"
)

func init() {
	behaviors = append(behaviors, behavior{
		action: wire.ActionSysctl,
		takes:  func(takes) time.Duration { return time.Hour },
		finish: func(_ *host, _ *shard, payload string) error {
			if strings.Contains(payload, "=-") {
				return errors.New("the simulated kernel rejects negative values")
			}
			return nil
		},
	})
}
