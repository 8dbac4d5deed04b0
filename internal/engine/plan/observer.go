package plan

import "github.com/afloat-project/afloat/internal/model/fleet"

// CountsObservers says whether a bound also counts hosts that only observe. It does if the
// selector or groupBy asks for a label: whoever gave the host that label has
// said by it that the host does the work which the bound protects.
//
// Any other observing host just says that it is there. If it counted, one that stays
// silent could keep all others from starting, and a hundred of them would make the
// fleet look so big that every real host may be down at once.
func CountsObservers(s fleet.Selector, groupBy string) bool { return groupBy != "" || s.Asks() }
