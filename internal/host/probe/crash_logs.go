package probe

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	systemd "github.com/afloat-project/afloat/internal/host/unit"
)

const signalNames = `(?:Segmentation fault|Bus error|Illegal instruction|Aborted|Floating point exception)`

// reporter is a program that logs the crashes of its children.
type reporter struct {
	// program matches its executable, and line the start of such a message.
	program, line string
	// command, if set, is a part of its command line.
	command string
	// mainOnly is set for a program that services also start for single requests.
	mainOnly bool
}

var reporters = []reporter{
	{program: `/(da|ba|z|k)?sh$`, mainOnly: true, line: signalNames + `(?: \(core dumped\))?$|[^ :]+: line [0-9]+: +[0-9]+ ` + signalNames},
	{program: `/nginx[^/]*$`, line: `(?:[0-9/]+ [0-9:]+ )?\[alert\] [0-9#]+: [a-z ]+ process [0-9]+ exited on signal (?:4|6|7|8|11)\b`},
	{program: `python[0-9.]*$`, command: "gunicorn",
		line: `(?:\[[^]]*\] ){2,4}Worker (?:\(pid:[0-9]+\) was sent (?:SIG(?:SEGV|ABRT|BUS|ILL|FPE)|code 13[24569]\b)|with pid [0-9]+ was terminated due to signal (?:4|7|8|11)\b)`},
	{program: `/php-fpm[0-9.]*$`, line: `(?:\[[^]]*\] )?(?:WARNING:|\[WARNING\]) \[pool [^]]*\] child [0-9]+ exited on signal (?:4|6|7|8|11) `},
	{program: `/(apache2|httpd)$`, line: `(?:\[[^]]*\] ){2,3}AH0005[12]: child pid [0-9]+ exit signal `},
	{program: `/postfix/(sbin/)?master$`, line: `warning: process [^ ]+ pid [0-9]+ killed by signal (?:4|6|7|8|11)$`},
}

// crashLines returns a pattern for the messages of some reporters.
func crashLines(some ...reporter) string {
	var lines []string
	for _, r := range some {
		lines = append(lines, r.line)
	}
	return "^(?:" + strings.Join(lines, "|") + ")"
}

// master is a running reporter. Unlike its workers, it handles no requests, so it logs no client's text.
type master struct {
	systemd.Process
	line *regexp.Regexp
}

// mastersOf returns the processes of a service that run the reporter, without their workers.
func (r reporter) mastersOf(m systemd.Members) (masters []master) {
	program := regexp.MustCompile(r.program)
	for _, p := range m.All {
		inCharge := p.PID == m.Main.PID || !r.mainOnly
		if !inCharge || !program.MatchString(p.Program) {
			continue
		}
		worker := slices.ContainsFunc(m.All, func(q systemd.Process) bool { return q.PID == p.Parent && q.Program == p.Program })
		if !worker && (r.command == "" || strings.Contains(strings.Join(p.Arguments(), " "), r.command)) {
			masters = append(masters, master{p, regexp.MustCompile(crashLines(r))})
		}
	}
	return masters
}

// mastersIn returns the master processes of some services.
func mastersIn(names []string, services map[string]systemd.Members) map[string][]master {
	masters := map[string][]master{}
	for _, name := range names {
		for _, r := range reporters {
			masters[name] = append(masters[name], r.mastersOf(services[name])...)
		}
	}
	return masters
}

// sendersOf returns the journal's matches for the records of some master processes. The journal takes a record's sender from the kernel.
func sendersOf(q CrashQuery, masters map[string][]master) (matches []string) {
	for _, name := range slices.Sorted(maps.Keys(masters)) {
		for _, m := range masters[name] {
			sender := fmt.Sprint("_PID=", m.PID)
			if q.Baseline {
				sender = fmt.Sprint("_UID=", m.UID)
			}
			matches = append(matches, "_SYSTEMD_UNIT="+name, sender)
		}
	}
	return matches
}

// loggedCrashes returns the crashes that the master processes have logged.
func loggedCrashes(q CrashQuery, masters map[string][]master, records []journalRecord) (crashes []crash) {
	for _, r := range records {
		wrote := func(m master) bool {
			predecessor := q.Baseline && string(r.Name) == m.Name && r.UID.number() == int64(m.UID)
			return (predecessor || r.PID.number() == int64(m.PID)) && m.line.MatchString(string(r.Message))
		}
		if slices.ContainsFunc(masters[string(r.Unit)], wrote) {
			crashes = append(crashes, crash{unit: string(r.Unit), at: r.time()})
		}
	}
	return crashes
}
