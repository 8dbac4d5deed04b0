package agent

import (
	"slices"

	"github.com/afloat-project/afloat/internal/agent/alone"
	"github.com/afloat-project/afloat/internal/model/changes"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// importRuns adds the runs without the server to the history, also those from before the host joined.
// It reports false while one is in progress: the host must then not be observed, or its changes would count twice.
func (a *Agent) importRuns() bool {
	k := &a.history
	if alone.Unfinished(a.o.State) || a.host.Journal.State.LocalOrder != nil {
		return false
	}
	stamp := alone.Stamp(a.o.State)
	if stamp == k.runsStamp {
		return true
	}
	state, err := alone.Load(a.o.State)
	if k.runsStamp = stamp; err != nil {
		a.o.Log.Warn("cannot read all local updates for the host's history", "err", err)
	}
	for i := range state.Runs {
		if run := &state.Runs[i]; run.Seq > k.LastRun {
			k.addRun(run)
		}
	}
	return true
}

// addRun appends a run to the log, and moves the last observation past it.
func (k *historyKeeper) addRun(run *alone.Run) {
	c, seen := changeOf(run), &k.Tracker.Parts
	for _, x := range c.Items {
		if k.Packages != nil {
			k.Packages = afterStep(k.Packages, x)
		}
	}
	if run.Kernel != "" && run.Kernel != seen.Kernel {
		c.Items = append(c.Items, wire.ChangeItem{Kind: wire.ItemKernel, From: seen.Kernel, To: run.Kernel})
		seen.Kernel = run.Kernel
	}
	if run.Rebooted && seen.Boot != "" {
		seen.Boot = run.Boot
	}
	k.Log.Append(c, &wire.Report{Boot: run.Boot, UptimeS: run.UptimeS}, run.Ended)
	k.LastRun, k.listed, k.listing, k.unsaved = run.Seq, "", nil, true
}

func afterStep(all []changes.Package, x wire.ChangeItem) []changes.Package {
	all = slices.DeleteFunc(all, func(p changes.Package) bool {
		return p.Name == x.Name && p.Arch == x.Arch && (p.Version == x.From || p.Version == x.To)
	})
	if x.To == "" {
		return all
	}
	return append(all, changes.Package{Name: x.Name, Arch: x.Arch, Version: x.To, Source: x.Source})
}

// changeOf describes a run without the causes of its failures, which may quote the logs of services.
func changeOf(run *alone.Run) wire.Change {
	c := wire.Change{Action: wire.ActionPackages, Outcome: wire.ChangeApplied, Restarted: run.Restarted[:min(len(run.Restarted), wire.MaxServices)]}
	c.Downtime = run.Downtime[:min(len(run.Downtime), wire.MaxServices)]
	add := func(x alone.Change, undo bool) {
		if x.Source == x.Name {
			x.Source = ""
		}
		c.Items = append(c.Items, wire.ChangeItem{Kind: wire.ItemPackage, Name: x.Name, Arch: x.Arch, Source: x.Source, From: x.From, To: x.To, Undo: undo})
	}
	for _, x := range run.Tried {
		add(x, false)
		x.From, x.To = x.To, x.From
		add(x, true)
	}
	for _, x := range run.Installed {
		add(x, false)
	}
	for _, x := range run.Undone {
		add(x, true)
	}
	if run.Rebooted {
		c.Reboots = 1
	}
	fruitless := run.Outcome != alone.Done && len(run.Installed) == len(run.Undone)
	if fruitless || run.Outcome == alone.Broken {
		c.Outcome = wire.ChangeFailed
	} else if len(run.Installed) == 0 && len(run.Undone) > 0 {
		c.Outcome = wire.ChangeReverted
	}
	detail := string(run.Kind) + " on the host, without the server"
	if run.Outcome != alone.Done {
		detail += "; " + string(run.Outcome) + `: see "afloat-agent history"`
	}
	for _, b := range run.Blocked {
		if b.Due() {
			detail += "; suspects " + b.String()
		} else {
			detail += "; blocked " + b.String()
		}
	}
	c.Detail = wire.Line(detail, wire.MaxChangeDetail)
	return c
}
