package unit

import (
	"fmt"
	"testing"
	"time"
)

func TestMembers(t *testing.T) {
	const main = 10
	process := func(pid, parent int, uid uint32, program string, started time.Duration) Process {
		return Process{PID: pid, Parent: parent, UID: uid, Name: program, Program: "/usr/sbin/" + program, Started: time.Hour + started}
	}
	top := func(uid uint32, program string) Process { return process(main, 1, uid, program, 0) }
	login := func(p Process) Process { p.Login = true; return p }
	for name, c := range map[string]struct {
		processes []Process
		// kept decide whether the service is stale, and members give evidence.
		kept, members string
	}{
		"cron without login IDs": {[]Process{process(5, 1, 1000, "cron", -time.Minute), top(0, "cron"), process(11, main, 0, "cron", 0),
			process(12, 11, 0, "backup", 0), process(13, 11, 33, "php", 0)}, "[10 11]", "[10 11]"},
		"a login":                 {[]Process{top(0, "shellinaboxd"), login(process(11, main, 0, "bash", 0))}, "[10]", "[10]"},
		"PAMName":                 {[]Process{login(top(1000, "app")), login(process(11, main, 1000, "app", 0))}, "[10 11]", "[10 11]"},
		"an unknown runner":       {[]Process{process(5, 1, 1000, "job", -time.Minute), top(0, "runner"), process(11, main, 1000, "job", 0)}, "[5 10 11]", "[10]"},
		"a mail filter":           {[]Process{top(0, "master"), process(11, main, 105, "local", time.Hour), process(12, 11, 33, "filter", time.Hour)}, "[10 11 12]", "[10 11]"},
		"a supervised deployment": {[]Process{top(0, "supervisord"), process(11, main, 0, "cron", 0), process(12, main, 1000, "app", time.Hour)}, "[10 11 12]", "[10 11 12]"},
	} {
		ids := func(processes []Process) string {
			var all []int
			for _, p := range processes {
				all = append(all, p.PID)
			}
			return fmt.Sprint(all)
		}
		for _, known := range []int{main, 0} {
			if kept, members := ids(WithoutJobs(c.processes, known)), ids(MembersOf(c.processes, known).All); kept != c.kept || members != c.members {
				t.Errorf("%s, with main process %d: kept %s, members %s", name, known, kept, members)
			}
		}
	}
}

func TestAServiceThatAlsoStartsSSHDIsNoJobRunner(t *testing.T) {
	processes := []Process{{PID: 10, Parent: 1, Program: "/usr/bin/notesd"}, {PID: 11, Parent: 1, Program: "/usr/sbin/sshd"}}
	if kept := WithoutJobs(processes, 10); len(kept) != 2 {
		t.Errorf("kept only %v", kept)
	}
}

func TestWorkersThatHaveEnded(t *testing.T) {
	for _, c := range []struct {
		main, program string
		uid           uint32
		want          bool
	}{
		{"/app", "/app (deleted)", 33, true}, {"/app", "/filter", 33, false}, {"/app", "/app", 1000, false},
		{"/cron", "/cron", 0, true}, {"/cron", "/cron", 33, false}, {"/cron", "/backup", 0, false},
	} {
		if got := MembersOf([]Process{{PID: 10, Program: c.main}}, 10).Included(c.uid, c.program); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
