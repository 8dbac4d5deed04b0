package view

import (
	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func hostUpdates(u wire.Updates) api.HostUpdates {
	out := api.HostUpdates{Digest: u.Digest, Updaters: u.Updaters, Error: u.Error, Code: string(u.Code), LeftOut: each(u.LeftOut, leftOut)}
	if l := u.List; l != nil {
		out.List = &api.HostUpdateList{Platform: api.Platform(l.Platform), Format: string(l.Format), Updates: each(l.Updates, hostUpdate), Kernel: l.Kernel}
	}
	return out
}

func hostUpdate(u packages.Update) api.HostUpdate {
	return api.HostUpdate{
		Name: u.Name, Arch: u.Arch, Version: u.Version, Installed: u.Installed, Source: u.Source, SourceInstalled: u.SourceInstalled,
		SourceVersion: u.SourceVersion, Security: u.Security, Held: u.Held, Irreversible: u.Irreversible,
		Advisories: each(u.Advisories, func(a packages.Advisory) api.HostAdvisory { return api.HostAdvisory(a) }),
	}
}

func leftOut(l packages.LeftOut) api.LeftOutPackages {
	return api.LeftOutPackages{Packages: PackageVersions(l.Packages), Code: string(l.Code), Detail: l.Detail}
}

func updateResult(r *wire.UpdateResult) *api.UpdateResult {
	if r == nil {
		return nil
	}
	return &api.UpdateResult{Nonce: r.Nonce, Changed: r.Changed, LeftOut: each(r.LeftOut, leftOut), Installations: r.Installations, UnitLog: r.UnitLog, Output: r.Output}
}

func updateFailure(f explain.UpdateFailure) api.UpdateFailure {
	return api.UpdateFailure{Host: string(f.Host), Name: f.Name, Updates: Releases(f.Updates), Code: string(f.Code), Detail: f.Detail,
		Installations: f.Installations, UnitLog: f.UnitLog, Output: f.Output}
}

// Releases converts a list of updates.
func Releases(list []packages.Release) []string {
	return each(list, func(r packages.Release) string { return string(r) })
}
