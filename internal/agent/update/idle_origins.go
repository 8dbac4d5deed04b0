package update

import (
	"context"
	"fmt"
	"slices"

	"github.com/afloat-project/afloat/internal/host/support"
	"github.com/afloat-project/afloat/internal/model/standalone"
)

// IdleOrigins describes the origins that select none of the host's archives, but would with another spelling.
// Others are no mistake: the default settings of unattended-upgrades name archives that most hosts lack.
func (u *Updater) IdleOrigins(ctx context.Context, origins []standalone.Origin) (warnings []string) {
	lister, able := u.Manager.(originLister)
	if !able || len(origins) == 0 {
		return nil
	}
	var archives []standalone.Archive
	_, err := lister.PendingFrom(ctx, nil, func(a standalone.Archive) bool {
		archives = append(archives, a)
		return true
	})
	if err != nil || len(archives) == 0 {
		return nil
	}
	codename := support.ReleaseOf(u.Root).Codename
	for _, o := range origins {
		if !slices.ContainsFunc(archives, func(a standalone.Archive) bool { return o.Matches(a, codename) }) {
			if hint := o.Meant(archives, codename); hint != "" {
				warnings = append(warnings, fmt.Sprintf("standalone.origins entry %q matches no archive of this host; %s", o, hint))
			}
		}
	}
	return warnings
}
