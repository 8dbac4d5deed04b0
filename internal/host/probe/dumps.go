package probe

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/host/boot"
	systemd "github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/restart"
)

// dumped marks systemd's records of core dumps, and byItself that it wrote them: any user may write
// what looks alike, but not from there.
const (
	dumped   = "MESSAGE_ID=fc2e22bc6ee647b6b90729ab34a250b1"
	byItself = `_SYSTEMD_SLICE=system-systemd\x2dcoredump.slice`
)

var coredumpPrograms = []string{"usr/lib/systemd/systemd-coredump", "lib/systemd/systemd-coredump"}

// Dumps says how often programs have dumped core lately, by the unit they were of. Where
// systemd-coredump does not look after them there are none.
func (h *Host) Dumps(ctx context.Context, within time.Duration) (map[string]int, error) {
	if h.Bare {
		return nil, nil
	}
	crashes, err := h.dumped(ctx, h.Run, time.Now().Add(-within))
	if err != nil {
		return nil, fmt.Errorf("list core dumps: %w", err)
	}
	units := map[string]int{}
	for _, c := range crashes {
		units[c.unit]++
	}
	return units, nil
}

// dumped returns the core dumps of the services' own processes.
func (h *Host) dumped(ctx context.Context, run boot.Runner, since time.Time) (crashes []crash, err error) {
	if Stamp(h.Root, coredumpPrograms) == "" { // Debian and Ubuntu do not install it by default
		return nil, nil
	}
	records, _, err := readJournal(ctx, run, since, "COREDUMP_UNIT,COREDUMP_UID,COREDUMP_EXE", dumped, byItself)
	byUnit := map[string][]journalRecord{}
	for _, r := range records {
		if name := string(r.DumpedUnit); strings.HasSuffix(name, ".service") && !restart.UserControlled(name) {
			byUnit[name] = append(byUnit[name], r)
		}
	}
	if len(byUnit) == 0 {
		return nil, err
	}
	units, errUnits := systemd.Describe(ctx, h.Ask, slices.Sorted(maps.Keys(byUnit)))
	processes, err := systemd.Processes(h.Root)
	if err = errors.Join(errUnits, err); err != nil {
		return nil, err
	}
	for _, u := range units {
		members := systemd.MembersOf(processes[u.Name], u.MainPID)
		for _, r := range byUnit[u.Name] {
			uid := uint32(r.DumpedUID.number())
			own := members.Included(uid, string(r.DumpedProgram))
			if u.MainPID == 0 && !u.Active { // what is left in it tells nothing
				onlyItsUser := !slices.Contains([]string{"", "root", "0"}, u.User)
				own = !u.Job && !u.Gone && (uid == 0 || onlyItsUser)
			}
			if own {
				crashes = append(crashes, crash{u.Name, r.time(), uid == 0})
			}
		}
	}
	return crashes, nil
}
