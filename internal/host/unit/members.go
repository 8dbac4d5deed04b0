package unit

import (
	"fmt"
	"os/user"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// A service's cgroup also holds what the service starts for other users: cron jobs, logins, mail
// filters and CGI programs. Any user can make those log, crash or listen, so they are not the service.

var (
	// jobRunner matches the programs whose work is to run users' commands.
	jobRunner = lazy.Regexp(`/((ana|f|in)?crond?|atd|sshd(-session)?|dropbear|slurm(step)?d|login)$`)
	// supervisor matches the names of the processes that start only what root has configured, under any account.
	supervisor = lazy.Regexp(`^(supervisord|runsv(dir)?|(s6-)?svscan|monit|circusd|daemon|jsvc|sudo|su|runuser)$`)
	// master matches those of the servers that do the same for their workers, which then run users' scripts.
	master = lazy.Regexp(`^(nginx|php-fpm|uwsgi|gunicorn)`)
)

// Startup is how soon after its service a process must start to count as started with it.
const Startup = 10 * time.Second

// systemAccount reports whether a user ID is in the range for services, or is that of nobody.
func systemAccount(uid uint32) bool { return uid < 1000 || uid == 65534 }

func isJobRunner(uid uint32, program string) bool {
	return uid == 0 && jobRunner().MatchString(program)
}

// runsJobs reports whether a unit's main process is a job runner, or without one, any process at its top.
func runsJobs(processes []Process, mainPID int) bool {
	if i := slices.IndexFunc(processes, func(p Process) bool { return p.PID == mainPID }); i >= 0 {
		return isJobRunner(processes[i].UID, processes[i].Program)
	}
	return slices.ContainsFunc(processes, func(p Process) bool {
		isParent := func(q Process) bool { return q.PID == p.Parent }
		return isJobRunner(p.UID, p.Program) && !slices.ContainsFunc(processes, isParent)
	})
}

// WithoutJobs returns a unit's processes without those that are certainly jobs or logins. Many
// containers have no login IDs, and a unit with PAMName has one for all its processes. mainPID may be 0.
func WithoutJobs(processes []Process, mainPID int) []Process {
	runner := runsJobs(processes, mainPID)
	loginsDiffer := slices.ContainsFunc(processes, func(p Process) bool { return !p.Login })
	return slices.DeleteFunc(slices.Clone(processes), func(p Process) bool {
		login, job := p.Login && loginsDiffer, runner && !isJobRunner(p.UID, p.Program)
		return p.PID != mainPID && (login || job)
	})
}

// Members are the processes that are certainly a service's own. Only they give evidence about a change.
type Members struct {
	// Main is the main process.
	Main Process
	// All are sorted by age, oldest first.
	All []Process
	// Supervised is set if the main process starts other programs as root has configured them.
	Supervised bool

	users    map[uint32]bool
	runsJobs bool
}

// MembersOf selects among a unit's processes. mainPID may be 0.
//
// The service's users are root, that of the main process, and the system accounts of its workers.
// Another person's account is one only below a supervisor.
func MembersOf(processes []Process, mainPID int) Members {
	own := WithoutJobs(processes, mainPID)
	if len(own) == 0 {
		return Members{}
	}
	main := mainOf(own, mainPID)
	m := Members{Main: main, users: map[uint32]bool{0: true, main.UID: true}, runsJobs: runsJobs(processes, mainPID)}
	m.Supervised = main.UID == 0 && supervisor().MatchString(main.Name)
	configured := m.Supervised || main.UID == 0 && master().MatchString(main.Name)
	for _, p := range own {
		child := p.Parent == main.PID
		early := (p.Started - main.Started).Abs() < Startup
		worker, allowed := child || early, configured || systemAccount(p.UID)
		if worker && allowed {
			m.users[p.UID] = true
		}
	}
	m.All = slices.DeleteFunc(own, func(p Process) bool { return !m.users[p.UID] })
	return m
}

// mainOf guesses the main process if its ID is unknown: the oldest, but root's if that is at the top
// of a tree too. A job of an earlier run may be older than the service.
func mainOf(processes []Process, pid int) Process {
	for _, is := range []func(Process) bool{
		func(p Process) bool { return p.PID == pid },
		func(p Process) bool { return p.UID == 0 && p.Parent == 1 },
		func(p Process) bool { return p.UID != unknownUser },
	} {
		if i := slices.IndexFunc(processes, is); i >= 0 {
			return processes[i]
		}
	}
	return processes[0]
}

// Included reports whether a process that has ended was a member, by its real user and its program.
func (m Members) Included(uid uint32, program string) bool {
	program = InstalledName(program)
	if m.runsJobs {
		return isJobRunner(uid, program) || isSSHAccount(uid)
	}
	forked := systemAccount(uid) && program == m.Main.Program // no other worker may be alive to show its user
	return m.users[uid] || forked
}

// isSSHAccount reports whether a user is the one as whom sshd talks to clients before their login.
func isSSHAccount(uid uint32) bool {
	u, err := user.Lookup("sshd")
	return err == nil && u.Uid == fmt.Sprint(uid)
}
