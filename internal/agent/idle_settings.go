package agent

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/model/pattern"
	"github.com/afloat-project/afloat/internal/model/restart"
)

// IdleSettings describes the entries of the settings that match no installed package, running service or
// archive of this host. It skips what it cannot read, because an update reports that itself.
func (o Options) IdleSettings(ctx context.Context) (warnings []string) {
	const limit = 30 * time.Second
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	rules, err := o.Settings.Restarts()
	if err != nil {
		return nil
	}
	if rules.Explicit() && o.Checks != nil {
		if running, err := o.Checks.Services(ctx, rules, time.Now()); err == nil && len(running) > 0 {
			warnings = pattern.IdleUnits(rules, running, "on this host")
		}
	}
	if o.Packages == nil {
		return warnings
	}
	return slices.Concat(warnings, o.idlePackages(ctx, rules), o.Packages.IdleOrigins(ctx, o.Settings.Standalone.Origins))
}

func (o Options) idlePackages(ctx context.Context, rules restart.Rules) []string {
	lists := o.Settings.Revision().Standalone.Exclusions // without those of another updater, which a command may have added
	if len(lists.Exclude)+len(lists.Only)+len(rules.Always) == 0 {
		return nil
	}
	database, _ := o.Packages.Database()
	names, err := database.InstalledSince(ctx, time.Time{})
	if err != nil || len(names) == 0 {
		return nil
	}
	installed := pattern.Packages{Noun: "installed package", Names: slices.Sorted(maps.Keys(names))}
	rules.Always = slices.Clone(rules.Always)
	for i, t := range rules.Always { // reading the settings has warned of the others
		rules.Always[i].Packages = slices.DeleteFunc(slices.Clone(t.Packages), func(entry string) bool { return pattern.Warning(pattern.TriggerKey, entry) != "" })
	}
	return slices.Concat(lists.Exclude.Idle("exclude-packages", installed), lists.Only.Idle("only-packages", installed), installed.IdleTriggers(rules))
}
