package reports

import (
	"context"
	"slices"
	"unique"

	"github.com/afloat-project/afloat/internal/engine/exposure"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/store"
)

// restore reads the fixes that each host last lacked. Reports do not mention the fixes that are installed
// and wait for a restart, so without this a restart of the server would count those as running.
func (j *Journal) restore(ctx context.Context) error {
	names, err := j.Files.ListUpdateFiles(ctx, prefix)
	if err != nil {
		return err
	}
	last, earlier := map[fleet.HostID]recorded{}, unique.Make(origin{restored: true})
	for _, name := range slices.DeleteFunc(names, func(name store.UpdateFile) bool { return importedCVE(name) != "" }) {
		changes, _ := j.load(ctx, name) // queries report a damaged segment, which must not end the recording
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		for _, c := range changes {
			if !c.Profile.Listed {
				continue
			}
			r := recorded{origin: earlier, host: exposure.Restore(c.Profile.Kernel, c.Profile.Fixes)}
			for _, id := range c.Hosts {
				last[id] = r
			}
		}
	}
	j.writing.Lock()
	defer j.writing.Unlock()
	j.last = last
	return nil
}
