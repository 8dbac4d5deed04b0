// Package software is the table of what afloat knows about particular programs: how their configuration is
// tested, how they get new code, whether a restart is safe, whether they hold data, whether they may be a quorum, and
// what they can be asked on their sockets.
//
// A program that is not in the table has no test, is restarted, holds no data, may be a quorum, and gets no request.
package software

import (
	"regexp"
	"slices"
	"strings"
	"sync"
)

// Program is one row of the table.
type Program struct {
	Name string
	// Units is a pattern of its services, without ".service". Only a Restart other than Safe needs it.
	Units   string
	Restart Restart
	// Executables are the names of its main process's program, without a version at the end. Test and Renewal need them.
	Executables []string
	Renewal     Renewal
	Test        Test
	// Store is set if it holds data that an older version may not read.
	Store   Store
	Network Network
	Answer  Answer
	Logs    Logs
}

// Group is the programs of one purpose.
type Group struct {
	Name     string
	Programs []Program
}

// Restart says what a restart of a service costs.
type Restart int

// The costs of a restart.
const (
	Safe Restart = iota
	// Unsafe has a cost that only the administrator can weigh.
	Unsafe
	// ByReboot would take the bus, the sessions, the network or the disks away from other services.
	ByReboot
	// Idle serves nobody between two uses, and must not be interrupted in one.
	Idle
)

// Renewal is a way to get new code without closing the listening sockets.
type Renewal string

// The renewals. The zero value stands for none.
const (
	// Reload has the main process execute itself again, and replace its workers.
	Reload Renewal = "reload"
	// Handover starts a second main process on SIGUSR2. The first then ends on SIGQUIT.
	Handover Renewal = "handover"
)

// Programs returns all rows.
var Programs = sync.OnceValue(func() (all []Program) {
	for _, g := range Table() {
		all = append(all, g.Programs...)
	}
	return all
})

// OfExecutable returns the row of a program's base name, or the zero value.
func OfExecutable(name string) Program {
	unversioned := strings.TrimRight(name, "0123456789.")
	for _, p := range Programs() {
		if slices.Contains(p.Executables, name) || slices.Contains(p.Executables, unversioned) {
			return p
		}
	}
	return Program{}
}

// unitPatterns has one pattern for each Restart, because a server asks about every unit of every host.
var unitPatterns = sync.OnceValue(func() (patterns [Idle + 1]*regexp.Regexp) {
	var names [Idle + 1][]string
	for _, p := range Programs() {
		names[p.Restart] = append(names[p.Restart], p.Units)
	}
	for r := Unsafe; r <= Idle; r++ {
		patterns[r] = regexp.MustCompile(`^(` + strings.Join(names[r], "|") + `)\.service$`)
	}
	return patterns
})

// Has reports whether the restart of a unit has this cost, which must not be Safe.
func (r Restart) Has(unit string) bool { return unitPatterns()[r].MatchString(unit) }
