package restart

import (
	"fmt"
	"slices"
	"strings"
)

// Outage is the time for which a service was down during a change.
type Outage struct {
	Unit   string `json:"unit,omitempty" since:"2"`
	Millis int64  `json:"ms,omitempty" since:"2"`
	Stops  int    `json:"stops,omitempty" since:"2"`
	// Lasts is set if the service was still down at the end.
	Lasts bool `json:"lasts,omitempty" since:"2"`
}

func (o Outage) String() string {
	text := fmt.Sprintf("%s: %.1fs down", o.Unit, float64(o.Millis)/1000)
	if o.Stops > 1 {
		text += fmt.Sprintf(", in %d stops", o.Stops)
	}
	if o.Lasts {
		text += ", and not back"
	}
	return text
}

// AddOutages adds later outages to a list that is sorted by unit, and has each once.
func AddOutages(all []Outage, later ...Outage) []Outage {
	all = slices.Clone(all)
	for _, o := range later {
		i, found := slices.BinarySearchFunc(all, o.Unit, func(x Outage, unit string) int { return strings.Compare(x.Unit, unit) })
		if found {
			all[i] = Outage{o.Unit, all[i].Millis + o.Millis, all[i].Stops + o.Stops, o.Lasts}
		} else {
			all = slices.Insert(all, i, o)
		}
	}
	return all
}
