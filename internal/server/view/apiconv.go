package view

import (
	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// each converts the elements of a slice. It keeps nil and empty apart, as JSON does.
func each[From, To any](from []From, convert func(From) To) []To {
	if from == nil {
		return nil
	}
	to := make([]To, len(from))
	for i, v := range from {
		to[i] = convert(v)
	}
	return to
}

// HostIDs converts a list of host IDs.
func HostIDs(ids []fleet.HostID) []string {
	return each(ids, func(id fleet.HostID) string { return string(id) })
}

// Report converts an agent's report.
func Report(r wire.Report) *api.Report {
	return &api.Report{
		Version: r.Version, Host: string(r.Host), Seq: r.Seq, Agent: r.Agent, Name: r.Name, Kernel: api.Kernel(r.Kernel),
		Boot: r.Boot, UptimeS: r.UptimeS, Protocol: r.Protocol, LastBoot: r.LastBoot, Going: api.Shutdown(r.Going),
		Labels: r.Labels, Mode: api.Mode(r.Mode), Stopped: r.Stopped, Epoch: r.Epoch, Generation: r.Generation,
		Phase: api.AgentPhase(r.Phase), Reason: r.Reason, ApplyMS: r.ApplyMS, UnpatchedMS: r.UnpatchedMS, Nonce: r.Nonce,
		Out: r.Out, Unable: r.Unable, RetiredBytes: r.RetiredBytes, Pending: api.PendingUpdates(r.Pending), BootS: r.BootS,
		Facts: api.Facts(r.Facts), Modules: api.Modules(r.Modules), Updates: hostUpdates(r.Updates), Shield: (*api.Shield)(r.Shield), Blind: r.Blind,
		ModuleTrust: moduleTrust(r.ModuleTrust), SelfCheck: selfCheck(r.SelfCheck), OrderKey: r.OrderKey, PublisherKeys: (*api.PublisherKeys)(r.PublisherKeys),

		Code: string(r.Code), UpdateResult: updateResult(r.UpdateResult), GuardsReverts: r.GuardsReverts, PolicyChecks: string(r.PolicyChecks), Health: string(r.Health),
		Down: api.HostDown{Nonce: r.Down.Nonce, Generation: r.Down.Generation, Symptom: r.Down.Symptom, Undo: string(r.Down.Undo)},

		RestartRules: r.RestartRules, Services: HostServices(r.Services), Restarts: orderRestarts(r.Restarts),
		BootWays: bootWays(r.BootWays), Rebooted: rebooted(r.Rebooted.Value()),

		Troubles:   each(r.Troubles, hostTrouble),
		Hints:      each(r.Hints, hostHint),
		Seen:       HostSeen(r.Seen),
		DrainStops: each(r.DrainStops, func(s wire.DrainStop) api.DrainStop { return api.DrainStop(s) }),

		Vendor:    hostVendor(r.Vendor),
		Abilities: each(r.Abilities, func(a wire.Action) api.Action { return api.Action(a) }),
		Kinds:     each(r.Kinds, func(a wire.Action) api.Action { return api.Action(a) }),
		Busy:      each(r.Busy, func(b wire.Busy) api.BusyFunction { return api.BusyFunction(b) }),
		Live: each(r.Live, func(l wire.LivePatch) api.LivePatch {
			return api.LivePatch{Name: l.Name, Enabled: l.Enabled, Transition: l.Transition, Bundle: api.Digest(l.Bundle), Proven: l.Proven, Partial: l.Partial}
		}),
		Crashes: each(r.Crashes, func(c wire.Crash) api.Crash {
			return api.Crash{ID: c.ID, Kind: api.CrashKind(c.Kind), Boot: c.Boot, Live: api.Digest(c.Live), Off: api.Digest(c.Off),
				Signature: c.Signature, Text: c.Text}
		}),
		Refusals: each(r.Refusals, func(x wire.Refusal) api.Refusal {
			return api.Refusal{ID: x.ID, What: x.What, Digest: api.Digest(x.Digest), Reason: x.Reason}
		}),
	}
}

// Manifest converts a bundle's manifest.
func Manifest(m bundle.Manifest) api.Manifest {
	return api.Manifest{
		Kind: api.BundleKind(m.Kind), Name: m.Name, CVEs: m.CVEs, Reboot: api.RebootUrgency(m.Reboot), Kernel: api.Kernel(m.Kernel),
		Module: m.Module, Size: m.Size, SHA256: m.SHA256, Replace: m.Replace, Detached: m.Detached, Signatures: m.Signatures,
		KlpSymbols: m.KlpSymbols, On: api.Digest(m.On), Evidence: buildEvidence(m.Evidence), Created: m.Created, Annexed: m.Annexed, Hashed: m.Hashed,
		Functions: each(m.Functions, func(f bundle.Function) api.PatchedFunction { return api.PatchedFunction(f) }),
		Callbacks: each(m.Callbacks, func(c bundle.Callback) api.Callback { return api.Callback(c) }),
		Modules:   each(m.Modules, func(p bundle.PatchedModule) api.PatchedModule { return api.PatchedModule(p) }),
		States:    each(m.States, func(s bundle.State) api.SystemState { return api.SystemState(s) }),
		Waivers:   each(m.Waivers, func(w bundle.Waiver) api.Waiver { return api.Waiver(w) }),
		Sources:   each(m.Sources, func(s bundle.Source) api.Source { return api.Source(s) }),
	}
}

func buildEvidence(e bundle.Evidence) api.BuildEvidence {
	return api.BuildEvidence{
		Kit: e.Kit, Compiler: e.Compiler, Objects: e.Objects, Proof: e.Proof, BootTest: e.BootTest, BuildMS: e.BuildMS,
		NextBoot: e.NextBoot, LoadMS: e.LoadMS, Notes: e.Notes, LivePatching: e.LivePatching,
		Ledger: each(e.Ledger, func(d bundle.Difference) api.Difference { return api.Difference(d) }),
		Risks: each(e.Risks, func(r bundle.Risk) api.Risk {
			return api.Risk{Kind: api.RiskKind(r.Kind), Function: r.Function, Why: r.Why}
		}),
	}
}

// AuditRecords converts audit records.
func AuditRecords(records []audit.Record) []api.AuditRecord {
	return each(records, func(r audit.Record) api.AuditRecord {
		who := api.Actor{Kind: api.ActorKind(r.Who.Kind), Name: r.Who.Name, Person: r.Who.Person, Role: api.Role(r.Who.Role), UID: r.Who.UID}
		return api.AuditRecord{Seq: r.Seq, Prev: r.Prev, Who: who, What: r.What, Target: r.Target, When: r.When,
			Outcome: api.Outcome(r.Outcome), Reason: r.Reason, Key: r.Key, Hash: r.Hash}
	})
}

// AuditChain is the inverse of AuditRecords, for clients that verify the hash chain.
func AuditChain(records []api.AuditRecord) []audit.Record {
	return each(records, func(r api.AuditRecord) audit.Record {
		who := audit.Actor{Kind: audit.ActorKind(r.Who.Kind), Name: r.Who.Name, Person: r.Who.Person, Role: string(r.Who.Role), UID: r.Who.UID}
		return audit.Record{Seq: r.Seq, Prev: r.Prev, Hash: r.Hash, Entry: audit.Entry{Who: who, What: r.What, Target: r.Target,
			When: r.When, Outcome: audit.Outcome(r.Outcome), Reason: r.Reason, Key: r.Key}}
	})
}

// Evidence converts the evidence on a rollout.
func Evidence(e explain.Evidence) api.Evidence {
	findings := each(e.Gate.Findings, func(f gate.Finding) api.Finding {
		return api.Finding{Rule: string(f.Rule), Level: api.VerdictLevel(f.Level), Text: f.Text, Code: string(f.Code), Detail: f.Detail}
	})
	return api.Evidence{
		Gate:    api.Verdict{Level: api.VerdictLevel(e.Gate.Level), Findings: findings, E: e.Gate.E},
		Levels:  api.Thresholds{Hold: e.Levels.Hold, Revert: e.Levels.Revert, Hosts: e.Levels.Hosts, Aim: api.Sensitivity(e.Levels.Aim)},
		Summary: e.Summary, Compared: api.Compared(e.Compared), Hold: e.Hold, Held: HeldChange(e.Held), Userspace: e.Userspace, Undo: (*api.RolloutUndo)(e.Undo),
		Exposed: e.Exposed, Hours: e.Hours, Updates: each(e.Updates, updateFailure), Crashed: e.Crashed, CrashedSince: e.CrashedSince,
		Events: each(e.Events, func(x explain.Event) api.CrashEvent {
			return api.CrashEvent{At: x.At, Host: string(x.Host), Name: x.Name, Kind: api.CrashKind(x.Kind), After: x.After,
				Passed: x.Passed, Signature: x.Signature, Text: x.Text}
		}),
	}
}

// Remedies converts what a rollout would do to each host.
func Remedies(remedies map[fleet.HostID]explain.Remedy) map[string]api.Remedy {
	if remedies == nil {
		return nil
	}
	out := make(map[string]api.Remedy, len(remedies))
	for id, r := range remedies {
		out[string(id)] = api.Remedy{Does: api.Action(r.Does), Not: r.Not, Code: string(r.Code), Covered: r.Covered, LeftOut: r.LeftOut, Offline: r.Offline, Note: r.Note}
	}
	return out
}

// RebootDebt converts a host's reboot debt. The caller adds the forecast.
func RebootDebt(d explain.RebootDebt) api.RebootDebt {
	return api.RebootDebt{Host: string(d.Host), Name: d.Name, Kernel: d.Kernel, Hardware: d.Hardware, Since: d.Since,
		Patches: d.Patches, Due: d.Due, Rollout: d.Rollout, CVEs: d.CVEs, Proven: d.Proven}
}

func hostVendor(v *wire.Vendor) *api.Vendor {
	if v == nil {
		return nil
	}
	return &api.Vendor{Name: string(v.Name), Active: v.Active, Level: v.Level, PackedCVEs: string(v.CVEs), Latest: v.Latest,
		Revert: string(v.Revert), AutoUpdate: v.AutoUpdate, Error: v.Error}
}

func moduleTrust(t *wire.ModuleTrust) *api.ModuleTrust {
	if t == nil {
		return nil
	}
	return &api.ModuleTrust{Lockdown: t.Lockdown, SigEnforce: t.SigEnforce, KeysError: t.KeysError,
		Keys: each(t.Keys, func(k wire.ModuleKey) api.ModuleKey { return api.ModuleKey(k) })}
}

func selfCheck(c *wire.SelfCheck) *api.SelfCheck {
	if c == nil {
		return nil
	}
	return &api.SelfCheck{Seq: c.Seq, Results: each(c.Results, func(r wire.CheckResult) api.CheckResult { return api.CheckResult(r) })}
}

// PackageSets converts frozen sets, and adds their digests.
func PackageSets(sets []packages.Set) []api.PackageSet {
	return each(sets, func(s packages.Set) api.PackageSet {
		return api.PackageSet{Digest: s.Digest(), Platform: api.Platform(s.Platform), Packages: PackageVersions(s.Packages), Dependencies: PackageVersions(s.Dependencies)}
	})
}

// PackageVersions converts a list of packages.
func PackageVersions(list []packages.Package) []api.PackageVersion {
	return each(list, func(p packages.Package) api.PackageVersion { return api.PackageVersion(p) })
}

// ErrorBudget converts the status of an error budget, or nil.
func ErrorBudget(s *gate.Status) *api.ErrorBudget {
	if s == nil {
		return nil
	}
	out := &api.ErrorBudget{MinRemaining: s.Min, Waiting: s.Waiting, Code: string(s.Code), Reason: s.Reason()}
	if s.Known {
		out.Remaining = new(s.Remaining)
	}
	return out
}

func hostUpdates(u wire.Updates) api.HostUpdates {
	out := api.HostUpdates{Digest: u.Digest, Updaters: u.Updaters, Error: u.Error, Code: string(u.Code), LeftOut: each(u.LeftOut, leftOut), Refreshes: u.Refreshes, Refreshed: u.Refreshed,
		ListsAt: u.ListsAt, InstalledDigest: u.InstalledDigest, Installed: installedPackages(u.Installed)}
	if l := u.List; l != nil {
		out.List = &api.HostUpdateList{Platform: api.Platform(l.Platform), Format: string(l.Format), Updates: each(l.Updates, hostUpdate), Kernel: l.Kernel}
	}
	return out
}

func hostUpdate(u packages.Update) api.HostUpdate {
	return api.HostUpdate{
		Name: u.Name, Arch: u.Arch, Version: u.Version, Installed: u.Installed, Source: u.Source, SourceInstalled: u.SourceInstalled,
		SourceVersion: u.SourceVersion, Security: u.Security, Held: u.Held, Irreversible: u.Irreversible, Origin: api.PackageOrigin(u.Origin),
		Advisories: each(u.Advisories, func(a packages.Advisory) api.HostAdvisory { return api.HostAdvisory(a) }),
	}
}

func leftOut(l packages.LeftOut) api.LeftOutPackages {
	return api.LeftOutPackages{Packages: PackageVersions(l.Packages), Code: string(l.Code), Detail: l.Detail, Evidence: updateEvidence(l.Evidence)}
}

func symptom(s verdict.Symptom) api.Symptom { return api.Symptom{Code: string(s.Code), Unit: s.Unit} }

func updateEvidence(e verdict.Evidence) api.UpdateEvidence {
	return api.UpdateEvidence{Symptom: symptom(e.Symptom), Failures: e.Failures, Cures: e.Cures, Isolated: e.Isolated, Unlikely: e.Unlikely, Persisted: e.Persisted, Passed: e.Passed, Shared: e.Shared, Test: string(e.Test), LackedReboot: e.LackedReboot}
}

func hostTrouble(t wire.Trouble) api.HostTrouble {
	return api.HostTrouble{Nonce: t.Nonce, Symptom: symptom(t.Symptom), Detail: t.Detail, UnitLog: t.UnitLog, Suspects: PackageVersions(t.Suspects), Holds: t.Holds, LeftFailed: t.LeftFailed}
}

func updateResult(r *wire.UpdateResult) *api.UpdateResult {
	if r == nil {
		return nil
	}
	return &api.UpdateResult{Nonce: r.Nonce, Changed: r.Changed, Persisted: r.Persisted, Redone: r.Redone, LeftOut: each(r.LeftOut, leftOut), Installations: r.Installations, UnitLog: r.UnitLog, Output: r.Output}
}

func updateFailure(f explain.UpdateFailure) api.UpdateFailure {
	return api.UpdateFailure{Host: string(f.Host), Name: f.Name, Updates: Releases(f.Updates), Code: string(f.Code), Detail: f.Detail,
		Installations: f.Installations, UnitLog: f.UnitLog, Output: f.Output, Proof: f.Proof}
}

// Releases converts a list of updates.
func Releases(list []packages.Release) []string {
	return each(list, func(r packages.Release) string { return string(r) })
}
