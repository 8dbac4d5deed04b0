package quota

import (
	"slices"
	"sort"
)

// Conn is one connection of somebody who has proven nothing yet.
type Conn struct {
	ID      uint64
	Address string // as Address has it
}

// Crowd names the connections to close so that at most so many stay. open begins
// with those that have done nothing for longest. The address with the most gives
// way first, with its idlest: whoever came last may be the honest one, and shows
// it by going on. Where each address has one, the idlest of all give way.
func Crowd(open []Conn, most int) []uint64 {
	if len(open) <= most {
		return nil
	}
	count := map[string]int{}
	for _, c := range open {
		count[c.Address]++
	}
	over := func(each int) bool {
		sum := 0
		for _, n := range count {
			sum += min(n, each)
		}
		return sum > most
	}
	each := max(1, sort.Search(len(open), over)-1)
	var stay, leave []uint64
	clear(count)
	for _, c := range slices.Backward(open) {
		if count[c.Address]++; count[c.Address] > each {
			leave = append(leave, c.ID)
		} else {
			stay = append(stay, c.ID)
		}
	}
	return append(leave, stay[min(most, len(stay)):]...)
}
