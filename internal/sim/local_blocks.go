package sim

import (
	"fmt"
	"slices"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// LocalBlock is a version that has failed in a run without the server. The host refuses it, whoever orders it.
type LocalBlock struct {
	Name, Version string
	Evidence      verdict.Evidence
}

// localBlock returns how the host reports its block of a version, if it has one.
func (p *hostPackages) localBlock(of packages.Package) (out packages.LeftOut, blocked bool) {
	i := slices.IndexFunc(p.faults.Blocks, func(b LocalBlock) bool { return b.Name == of.Name && b.Version == of.Version })
	if i < 0 {
		return out, false
	}
	detail := fmt.Sprintf(`%s is blocked on the host; to allow it, run "afloat-agent unblock %s" there`, of, of.Name)
	return packages.LeftOut{Packages: []packages.Package{of}, Code: reason.PackageUnhealthy, Detail: detail, Evidence: p.faults.Blocks[i].Evidence}, true
}
