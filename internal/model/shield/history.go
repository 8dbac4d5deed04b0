package shield

import (
	"fmt"
	"maps"
	"time"
)

// Day is the unit that use is told in.
const Day = 24 * time.Hour

// History is when a host had modules loaded. Its clock adds up the boots that were watched:
// setting the wall clock, or leaving a host off, makes no module an unused one.
type History struct {
	Boot    string                   `json:"boot"`
	Uptime  time.Duration            `json:"uptime_ns"` // at the last look
	Watched time.Duration            `json:"watched_ns"`
	Last    map[string]time.Duration `json:"last_ns"` // by the clock of Watched
}

// longestGap is the most that the time between two looks counts for.
const longestGap = 2 * time.Hour

// Saw is the history after a look at the loaded modules.
func (h History) Saw(boot string, uptime time.Duration, loaded []string) History {
	out := History{Boot: boot, Uptime: uptime, Watched: h.Watched + 1, Last: map[string]time.Duration{}} // no two looks are at the same time
	if boot == h.Boot {
		out.Watched += min(max(uptime-h.Uptime, 0), longestGap)
	}
	maps.Copy(out.Last, h.Last)
	for _, name := range loaded {
		out.Last[name] = out.Watched
	}
	maps.DeleteFunc(out.Last, func(_ string, at time.Duration) bool { return out.Watched-at > MaxDays*Day })
	return out
}

// Loaded stands for the age of a module that is loaded now.
const Loaded = -1

// Usage is a History in whole days, so that it changes seldom.
type Usage struct {
	Watched int
	Used    map[string]int // how long ago, or Loaded
}

// Usage is that of the modules of a kernel that a block could be about.
func (h History) Usage(t Tree) Usage {
	u := Usage{Watched: min(int(h.Watched/Day), MaxDays), Used: map[string]int{}}
	for name, at := range h.Last {
		switch {
		case !t.watched(name):
		case at == h.Watched:
			u.Used[name] = Loaded
		default:
			u.Used[name] = int((h.Watched - at) / Day)
		}
	}
	return u
}

// Check says why modules do not count as unused for so many days, nil if they do.
func (u Usage) Check(days int, modules ...string) error {
	for _, name := range modules {
		switch ago, used := u.Used[name]; {
		case used && ago < 0:
			return fmt.Errorf("module %s is loaded", name)
		case used && ago < days:
			return fmt.Errorf("module %s was loaded within the last %dd", name, ago+1)
		}
	}
	if u.Watched < days {
		return fmt.Errorf("the host has only %dd of module usage history (required: %dd)", u.Watched, days)
	}
	return nil
}
