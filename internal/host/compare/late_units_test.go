package compare

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/host/unit"
)

func TestUnitsThatABootIsNotMeantToStart(t *testing.T) {
	const unstarted = "ActiveState=inactive\nUnitFileState=enabled\nInactiveExitTimestampMonotonic=0\n"
	for name, c := range map[string]struct {
		shown string
		lost  bool
	}{
		"its target has not started": {unstarted + "WantedBy=cloud-init.target", false},
		"its target is not loaded":   {unstarted, false},
		"a condition fails":          {unstarted + "WantedBy=multi-user.target\nConditionResult=no\nConditionTimestampMonotonic=5", false},
		"the kernel lacks a module":  {unstarted + "WantedBy=multi-user.target\nConditionResult=no\nConditionTimestampMonotonic=5\nConditionPathIsDirectory=/sys/module/zfs", true},
		"a dependency has failed":    {unstarted + "WantedBy=multi-user.target\nConditionResult=no\nConditionTimestampMonotonic=0", true},
		"it has been disabled":       {unstarted + "UnitFileState=disabled", true},
		"it has started and ended":   {unstarted + "InactiveExitTimestampMonotonic=5", true},
	} {
		f := newFakeUnits(t)
		ask := f.Ask
		f.Ask = func(ctx context.Context, program string, args ...string) (string, error) {
			if target := args[len(args)-1]; unit.IsTarget(target) {
				return "Id=" + target + "\nInactiveExitTimestampMonotonic=" + map[bool]string{true: "5", false: "0"}[target == "multi-user.target"], nil
			}
			return ask(ctx, program, args...)
		}
		if got := f.lostAfter(t, func() { f.running, f.shown = "", c.shown }); (got != "") != c.lost {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

func TestListenersOfLaterProcesses(t *testing.T) {
	const uptime = time.Hour
	for name, c := range map[string]struct {
		supervised bool
		age        time.Duration
		port       int
		uid        uint32
		counts     bool
	}{
		"restarted by a supervisor": {true, time.Second, 8101, 0, true},
		"long-lived":                {false, time.Minute, 8101, 0, true},
		"of a script's user":        {false, time.Minute, 8101, 33, false},
		"of one session":            {false, time.Second, 8101, 0, false},
		"on an assigned port":       {true, time.Minute, 40001, 0, false},
	} {
		main, child := unit.Process{PID: 7, Dir: t.TempDir()}, unit.Process{PID: 8, Parent: 7, UID: c.uid, Dir: t.TempDir(), Started: uptime - c.age}
		if err := os.Mkdir(filepath.Join(child.Dir, "fd"), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink("socket:[1]", filepath.Join(child.Dir, "fd/3")); err != nil {
			t.Fatal(err)
		}
		open := sockets{byInode: map[string]socket{"1": {name: fmt.Sprint("tcp:", c.port)}}, low: 32768, high: 60999}
		got, _ := open.listenersOf(unit.Details{Name: "app.service"}, unit.Members{Main: main, All: []unit.Process{main, child}, Supervised: c.supervised}, uptime)
		if slices.ContainsFunc(got, func(e Entry) bool { return e.Supervised && strings.HasPrefix(e.Name, "tcp:") }) != c.counts {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
