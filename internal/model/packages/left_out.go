package packages

import (
	"cmp"
	"fmt"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// LeftOut is a group of packages that a host cannot install or keep, for one reason.
type LeftOut struct {
	// Packages are binary packages, in the versions that were offered or ordered.
	Packages []Package   `json:"packages"`
	Code     reason.Code `json:"code"`
	// Detail is one line for people, such as "needs libfoo2, which is held".
	Detail string `json:"detail,omitempty"`
	// Evidence is what the host knows against the packages. It is zero unless it has tried them, and for released agents.
	Evidence verdict.Evidence `json:"evidence,omitzero"`
}

// ValidateLeftOut rejects groups that name too many packages, or an invalid package or code.
func ValidateLeftOut(all []LeftOut) error {
	total := 0
	for _, l := range all {
		if total += max(1, len(l.Packages)); total > MaxPackages {
			return fmt.Errorf("too many packages are left out (limit: %d)", MaxPackages)
		}
		err := words("reason code", string(l.Code))
		for _, p := range l.Packages {
			err = cmp.Or(err, p.Validate())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Culprit reports whether a code says that the package was installed, and broke the host or its installation.
func Culprit(code reason.Code) bool {
	return code == reason.PackageUnhealthy || code == reason.PackageInstallFailed
}
