package gate

import (
	"fmt"
	"slices"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Reboots is what became of the hosts with the patch that their owners booted. A
// patch that breaks the next boot leaves no sign but this: the host said that it
// boots, and is not back long after any boot is over.
type Reboots struct {
	// Back is how many hosts with the patch came back from a boot, each once in a month.
	Back int `json:"back,omitempty"`
	// Lost are the hosts that did not, at most 64: more are no stronger evidence.
	Lost []Crash `json:"lost,omitempty"`
	// Ever is how many were lost, those that came back late among them.
	Ever int `json:"ever,omitempty"`
}

const mostLost = 64

// Lose counts a host that is not back, once. Domains are those in which no other
// host is heard either.
func (b *Reboots) Lose(c Crash) {
	if i := slices.IndexFunc(b.Lost, func(o Crash) bool { return o.Host == c.Host }); i >= 0 {
		b.Lost[i] = c // it was there meanwhile
		return
	}
	if b.Ever++; len(b.Lost) < mostLost {
		b.Lost = append(b.Lost, c)
	}
}

// Return takes back that a host was lost.
func (b *Reboots) Return(host fleet.HostID) {
	b.Lost = slices.DeleteFunc(b.Lost, func(c Crash) bool { return c.Host == host })
}

// Without is b without the losses for which back is true.
func (b Reboots) Without(back func(Crash) bool) Reboots {
	b.Lost = slices.DeleteFunc(slices.Clone(b.Lost), back)
	return b
}

// causes is how many causes the losses have at least: a rack that went dark is one.
func (b *Reboots) causes() (n int) {
	var f Filter
	for _, c := range b.Lost {
		if f.Count(c) {
			n++
		}
	}
	return n
}

const (
	// usualLost is how many boots have no end in ordinary life: disks fail then.
	usualLost = 1.0 / 200
	// oddLost is how rare so many must be in ordinary life to hold a rollout.
	oddLost = 0.1
)

// reboots is what the hosts say that rebooted and did not come back. One host alone
// never reverts a fleet, and neither do hosts that may have been installed anew.
func reboots(g policy.Gate, f Facts) *Finding {
	level := f.Reboots.level(AllowanceOf(g).Reboots)
	if level == LevelGo {
		return nil
	}
	var lost []fleet.HostID
	for _, c := range f.Reboots.Lost {
		lost = append(lost, c.Host)
	}
	text := f.patchedHosts(lost) + " did not come back from a reboot"
	detail := fmt.Sprintf("%s came back from a reboot; normally 1 reboot in %s fails", hosts(f.Reboots.Back), short(1/usualLost))
	if level == LevelRevert && f.Anew != nil {
		anew := f.Anew(lost)
		rest := f.Reboots.Without(func(c Crash) bool { return slices.Contains(anew, c.Host) })
		if rest.level(AllowanceOf(g).Reboots) != LevelRevert {
			level = LevelHold
			text += fmt.Sprintf(`, and %s joined under the same name; for a reinstalled host, run "afloat host revoke %s"`, humanize.Count(len(anew), "new host"), anew[0])
		}
	}
	return &Finding{Level: level, Text: text, Detail: detail}
}

func (b *Reboots) level(allowance float64) Level {
	n := b.causes()
	chance := poissonTail(n, usualLost*float64(b.Back+n))
	switch {
	case n == 0 || chance > oddLost:
		return LevelGo
	case n >= RevertHosts && chance <= atCount(allowance, n, RevertHosts):
		return LevelRevert
	}
	return LevelHold
}
