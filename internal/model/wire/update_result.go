package wire

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/afloat-project/afloat/internal/model/packages"
)

// UpdateResult is what came of a packages order. It is in every report that ends the order: those
// with the phases applied, failed and refused. A failure during the soak replaces it.
type UpdateResult struct {
	// Nonce is that of the order.
	Nonce string `json:"nonce,omitempty" since:"2"`
	// Changed is set while the host has packages that this order installed.
	Changed bool `json:"changed,omitempty" since:"2"`
	// LeftOut is each of the set's Packages that the order has not left installed, and each earlier update
	// that its search has taken back. For an undo, it is the packages that stay, with the code reason.NoWayBack.
	LeftOut []packages.LeftOut `json:"left_out,omitempty" since:"2"`
	// Persisted is set for an undo or a repair after which health checks still failed. If only the policy's did, the order has succeeded.
	Persisted bool `json:"persisted,omitempty" since:"2"`
	// Redone is set if a guarded undo broke the host, and it is healthy with the newer packages again.
	Redone bool `json:"redone,omitempty" since:"2"`
	// Installations counts the combinations of updates that the host installed and checked.
	Installations int `json:"installations,omitempty" since:"2"`
	// UnitLog has the last log lines of the unit that failed, and Output those of the package manager.
	UnitLog string `json:"unit_log,omitempty" since:"2"`
	Output  string `json:"output,omitempty" since:"2"`
}

// Limits of an UpdateResult, in bytes.
const (
	MaxUpdateLog     = 2000
	MaxLeftOutDetail = 300
)

// Equal reports whether two results are the same. Either may be nil.
func (u *UpdateResult) Equal(v *UpdateResult) bool {
	if u == nil || v == nil {
		return u == v
	}
	return u.Nonce == v.Nonce && u.Changed == v.Changed && u.Persisted == v.Persisted && u.Redone == v.Redone && u.Installations == v.Installations &&
		u.UnitLog == v.UnitLog && u.Output == v.Output && sameLeftOut(u.LeftOut, v.LeftOut)
}

func (u *UpdateResult) bound() error {
	if u == nil {
		return nil
	}
	u.UnitLog, u.Output = Plain(u.UnitLog, MaxUpdateLog), Plain(u.Output, MaxUpdateLog)
	if err := cmp.Or(checkName(u.Nonce, maxNonce), boundLeftOut(u.LeftOut)); err != nil {
		return fmt.Errorf("update result: %w", err)
	}
	return nil
}

func boundLeftOut(all []packages.LeftOut) error {
	for i := range all {
		all[i].Detail = Line(all[i].Detail, MaxLeftOutDetail)
		if err := boundEvidence(&all[i].Evidence); err != nil {
			return err
		}
	}
	return packages.ValidateLeftOut(all)
}

func sameLeftOut(a, b []packages.LeftOut) bool {
	return slices.EqualFunc(a, b, func(x, y packages.LeftOut) bool {
		return x.Code == y.Code && x.Detail == y.Detail && x.Evidence == y.Evidence && slices.Equal(x.Packages, y.Packages)
	})
}
