package catalog

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/task"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/server/store"
)

const (
	agesVersion = 1
	// The ages are saved within pollEvery of a change, and every refreshEvery without one.
	pollEvery    = time.Second
	refreshEvery = 10 * time.Minute
	// retrySaveAfter is the pause after the store has failed.
	retrySaveAfter  = 10 * time.Second
	maxLoadAttempts = 6
)

// ages is the stored form of the first-seen times. It has no dates, so a wrong wall clock cannot
// make a version older. The time since the save counts only within one boot of one machine, where
// the uptime measures it. After a reboot or failover, versions look newer by that time.
type ages struct {
	Version  int           `json:"version"`
	Boot     string        `json:"boot"`
	Uptime   time.Duration `json:"uptime_ns"`
	Versions []age         `json:"versions"`
	// Needs and Fixes are for how long hosts with an installed version have needed an update, and a security update.
	Needs []age `json:"needs,omitempty"`
	Fixes []age `json:"fixes,omitempty"`
}

// lists returns where the file keeps each kind of time.
func (a *ages) lists() map[inventory.Need]*[]age {
	return map[inventory.Need]*[]age{inventory.Offered: &a.Versions, inventory.NeedsUpdate: &a.Needs, inventory.NeedsFix: &a.Fixes}
}

type age struct {
	packages.Platform
	Name    string        `json:"name"`
	Version string        `json:"version"`
	Age     time.Duration `json:"age_ns"`
}

// saveFirstSeen stores the oldest inventory.MaxVersions times.
// SaveFirstSeen does at once what Run does in the background.
func (s *UpdateService) SaveFirstSeen(ctx context.Context) error {
	var seen map[inventory.Version]time.Time
	if err := s.InLoop(ctx, func(v *inventory.Inventory) { seen = v.Updates.AllFirstSeen() }); err != nil {
		return err
	}
	return s.saveFirstSeen(ctx, seen)
}

func (s *UpdateService) saveFirstSeen(ctx context.Context, seen map[inventory.Version]time.Time) error {
	now := s.Clock.Now()
	file := ages{Version: agesVersion, Boot: s.Clock.Boot, Uptime: s.Clock.Up()}
	oldest := slices.SortedFunc(maps.Keys(seen), func(a, b inventory.Version) int { return seen[a].Compare(seen[b]) })
	lists := file.lists()
	for _, v := range oldest[:min(len(oldest), inventory.MaxVersions)] {
		*lists[v.Need] = append(*lists[v.Need], age{v.Platform, v.Name, v.Version, now.Sub(seen[v])})
	}
	data, err := json.Marshal(file)
	if err != nil {
		return err
	}
	return s.Files.SaveUpdateFile(ctx, store.FirstSeen, data)
}

func (s *UpdateService) loadFirstSeen(ctx context.Context) (map[inventory.Version]time.Time, error) {
	var file ages
	data, err := s.Files.LoadUpdateFile(ctx, store.FirstSeen)
	if errors.Is(err, store.ErrNotFound) {
		return nil, nil
	}
	if err == nil {
		err = json.Unmarshal(data, &file)
	}
	if err == nil && file.Version != agesVersion {
		err = fmt.Errorf("unknown format %d", file.Version)
	}
	if err != nil {
		s.Log.Error("cannot load the ages of package versions; minAge counts from now", "err", err)
		return nil, err
	}
	up := s.Clock.Up()
	saved := s.Clock.Now()
	if file.Boot != "" && file.Boot == s.Clock.Boot {
		saved = saved.Add(-max(0, up-file.Uptime))
	}
	seen := make(map[inventory.Version]time.Time, len(file.Versions))
	for need, list := range file.lists() {
		for _, v := range *list {
			seen[inventory.Version{Platform: v.Platform, Name: v.Name, Version: v.Version, Need: need}] = saved.Add(-max(0, v.Age))
		}
	}
	return seen, nil
}

// Run saves the first-seen times until ctx ends.
func (s *UpdateService) Run(ctx context.Context) {
	// A store that was briefly unavailable must not lose its times to those of this start.
	for ; s.loadAttempts > 0 && task.Sleep(ctx, retrySaveAfter); s.loadAttempts-- {
		if seen, err := s.loadFirstSeen(ctx); err == nil {
			if s.InLoop(ctx, func(v *inventory.Inventory) { v.Updates.RestoreFirstSeen(seen) }) != nil {
				return
			}
			s.loadAttempts = 1
		}
	}
	savedRevision, savedAt := 0, s.Clock.Up()
	for pause := pollEvery; task.Sleep(ctx, pause); {
		var seen map[inventory.Version]time.Time
		var revision int
		due := s.Clock.Up()-savedAt >= refreshEvery
		err := s.InLoop(ctx, func(v *inventory.Inventory) {
			if revision = v.Updates.Revision(); due || revision != savedRevision {
				seen = v.Updates.AllFirstSeen()
			}
		})
		if err != nil {
			return
		}
		if pause = pollEvery; len(seen) == 0 {
			continue
		}
		if err := s.saveFirstSeen(ctx, seen); err == nil {
			savedRevision, savedAt = revision, s.Clock.Up()
			pause += time.Duration(len(seen)) * time.Millisecond // a large file is written less often
		} else if pause = retrySaveAfter; ctx.Err() == nil {
			s.Log.Warn("cannot save the ages of package versions; retrying", "err", err)
		}
	}
}
