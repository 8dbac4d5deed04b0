package policy

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
)

// Amount is a number of hosts: absolute, a share, or what a quorum can lose.
type Amount struct {
	N      int
	Share  float64 // 0 to 1
	Quorum bool    // all that a majority can spare, less N
}

// Zero reports whether no amount was given.
func (a Amount) Zero() bool { return a == Amount{} }

// Of returns the amount of total hosts, rounded down. A share is at least one host, or nothing would ever move.
func (a Amount) Of(total int) int {
	switch {
	case a.Quorum:
		return max(0, total-(total/2+1)-a.N)
	case a.Share > 0:
		return min(total, max(1, int(a.Share*float64(total)+1e-9)))
	}
	return min(total, a.N)
}

// Of0 is Of without the minimum of one host, for limits on what may be lost.
func (a Amount) Of0(total int) int {
	if a.Share > 0 {
		return int(a.Share*float64(total) + 1e-9)
	}
	return a.Of(total)
}

// Up returns the amount of total hosts, rounded up.
func (a Amount) Up(total int) int {
	if a.Share > 0 {
		return min(total, int(math.Ceil(a.Share*float64(total)-1e-9)))
	}
	return a.Of(total)
}

// Double returns twice the amount. What a quorum can lose does not grow.
func (a Amount) Double() Amount {
	if a.Quorum {
		return a
	}
	return Amount{N: 2 * a.N, Share: min(1, 2*a.Share)}
}

func (a Amount) String() string {
	switch {
	case a.Quorum && a.N == 0:
		return "quorum"
	case a.Quorum:
		return fmt.Sprintf("quorum-%d", a.N)
	case a.Share > 0:
		return strconv.FormatFloat(a.Share*100, 'g', 6, 64) + "%"
	}
	return strconv.Itoa(a.N)
}

// Rate is a limit of N starts in Per.
type Rate struct {
	N   int
	Per time.Duration
}

// Zero reports whether no rate was given.
func (r Rate) Zero() bool { return r.N == 0 }

func (r Rate) String() string { return fmt.Sprintf("%d per %s", r.N, humanize.Duration(r.Per)) }
