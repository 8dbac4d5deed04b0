package eligible

import (
	"slices"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// OwnBlock is an update that a host has blocked by itself, because it failed in a run without the server.
type OwnBlock struct {
	Release packages.Release
	Code    reason.Code
	Detail  string
	// Evidence is zero for a released agent.
	Evidence verdict.Evidence
}

// Proven reports whether the host has shown the update to be at fault, as far as its agent can.
func (b OwnBlock) Proven() bool {
	return packages.Culprit(b.Code) && (b.Evidence == verdict.Evidence{} || b.Evidence.Verdict() == verdict.AtFault)
}

// OwnBlocks returns those of a host, which reports them as held and left out. l may be nil.
func OwnBlocks(l *packages.List, leftOut []packages.LeftOut) (blocks []OwnBlock) {
	for _, group := range leftOut {
		if l == nil || !failedWith(group) {
			continue
		}
		for i := range l.Updates {
			u := &l.Updates[i]
			if u.Held && slices.Contains(group.Packages, u.Package) && !slices.ContainsFunc(blocks, func(b OwnBlock) bool { return b.Release == u.Release() }) {
				blocks = append(blocks, OwnBlock{u.Release(), group.Code, group.Detail, group.Evidence})
			}
		}
	}
	return blocks
}

// OwnBlockOf returns the own block of an update on a host, and whether it has one.
func OwnBlockOf(v *inventory.Inventory, h *inventory.HostStatus, release packages.Release) (OwnBlock, bool) {
	for _, b := range OwnBlocks(v.Updates.List(h.Report.Updates.Digest), h.Report.Updates.LeftOut) {
		if b.Release == release {
			return b, true
		}
	}
	return OwnBlock{}, false
}

// UnblockOnHost returns the command that lifts an own block. It has to run on the host.
func UnblockOnHost(release packages.Release) string {
	if packages.CheckName(release.Source()) != nil {
		return "afloat-agent unblock"
	}
	return "afloat-agent unblock " + release.Source()
}

func failedWith(group packages.LeftOut) bool {
	return packages.Culprit(group.Code) || group.Code == reason.PackageSuspected
}

// ownBlocked returns those of a host's held packages that are part of its own blocks.
func ownBlocked(leftOut []packages.LeftOut, held []string) (names []string) {
	for _, group := range leftOut {
		for _, p := range group.Packages {
			if failedWith(group) && slices.Contains(held, p.Name) {
				names = append(names, p.Name)
			}
		}
	}
	return names
}
