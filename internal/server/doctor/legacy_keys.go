package doctor

import (
	"fmt"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
)

// legacyKeys lists the keys that keep the rights of an earlier release. The check passes, because an
// upgrade must not make a monitored "afloat server doctor" fail.
func legacyKeys(v api.Diagnostics, _ time.Time) finding {
	if len(v.LegacyKeys) == 0 {
		return finding{}
	}
	names := make([]string, len(v.LegacyKeys))
	for i, k := range v.LegacyKeys {
		names[i] = k.Purpose + " (" + k.ID + ")"
	}
	return finding{says: fmt.Sprintf(`%s from an earlier release can read all hosts, and revert or accept without a second operator: %s; run "afloat access tighten KEY"`,
		humanize.Count(len(names), "API key"), strings.Join(names, ", "))}
}

// legacySocketUsers passes for the same reason as legacyKeys.
func legacySocketUsers(v api.Diagnostics, _ time.Time) finding {
	if !v.LegacySocketUsers {
		return finding{}
	}
	return finding{says: `as in an earlier release, they can revert or accept without a second operator; run "afloat access tighten --socket-users"`}
}
