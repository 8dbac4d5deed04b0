package full

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/lab"
)

// This file measures the limit of a package rollout: a shell runs the outside programs that the agents have
// logged, with the agents stopped. It leaves out the drain, the repacking of old versions, the configuration
// test and afloat's probes, so afloat's own share can only come out too large.

// ranProgram is one program in an agent's debug log.
type ranProgram struct {
	began, ended time.Time
	command      string
}

// programLog is what one host did in a rollout.
type programLog struct {
	programs []ranProgram
	// ordered and entered enclose the time in which it used the budget. restarted is the last start of nginx.
	ordered, restarted, entered time.Time
}

var (
	programLine = regexp.MustCompile(`msg="ran a program" took=(\S+) args=(".*")$`)
	quotedWord  = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)
	// notReplayed matches afloat's own programs, and the download and installation, which the bare command replaces.
	notReplayed = regexp.MustCompile(`serve-afloat-job|/usr/bin/afloat-agent|'apt-get' 'download'|--unit=afloat-packages-`)
)

func (b *updateBench) readProgramLog(h *lab.Host, began, ended time.Time) (log programLog) {
	left := false
	for line := range strings.Lines(b.script(h, fmt.Sprint("journalctl --quiet --all --output=short-unix --since=@", began.Unix()))) {
		seconds, err := strconv.ParseFloat(strings.SplitN(line, " ", 2)[0], 64)
		at := time.UnixMicro(int64(seconds * 1e6))
		if err != nil || at.Before(began) || at.After(ended) { // a further line of a message has no time
			continue
		}
		switch match := programLine.FindStringSubmatch(strings.TrimSpace(line)); {
		case match != nil:
			took, err := time.ParseDuration(match[1])
			b.must(err)
			if command := b.shellCommand(match[2]); !notReplayed.MatchString(command) {
				log.programs = append(log.programs, ranProgram{at.Add(-took), at, command})
			}
		case strings.Contains(line, "record=desired") && !left:
			log.ordered = at
		case strings.Contains(line, "record=leaving"):
			left = true
		case strings.Contains(line, "Started nginx.service"):
			log.restarted = at
		case strings.Contains(line, "record=entered"):
			log.entered = at
		}
	}
	if len(log.programs) == 0 || log.ordered.IsZero() || log.restarted.IsZero() || log.entered.IsZero() {
		b.Fatalf("the journal of %s lacks a part of the update: %+v", h.Name, log)
	}
	slices.SortFunc(log.programs, func(p, q ranProgram) int { return p.began.Compare(q.began) })
	return log
}

// shellCommand converts the logged arguments of a program.
func (b *updateBench) shellCommand(logged string) string {
	list, err := strconv.Unquote(logged)
	b.must(err)
	words := quotedWord.FindAllString(list, -1)
	for i, quoted := range words {
		word, err := strconv.Unquote(quoted)
		b.must(err)
		words[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	return strings.Join(words, " ")
}

// between returns a script of the programs that began in a period. Those that overlapped do so again.
// With paced, each also waits for as long as nothing ran before it.
func (log programLog) between(from, to time.Time, paced bool) string {
	script, busyUntil := "(\n", from
	for _, p := range log.programs {
		if p.began.Before(from) || !p.began.Before(to) {
			continue
		}
		if idle := p.began.Sub(busyUntil); idle > 0 {
			script += "wait\n"
			if paced && idle > time.Second/2 {
				script += fmt.Sprintf("sleep %.1f\n", idle.Seconds())
			}
		}
		script += p.command + " &\n"
		if p.ended.After(busyUntil) {
			busyUntil = p.ended
		}
	}
	return script + "wait ) </dev/null >/dev/null 2>&1"
}

// recordPrograms returns a function that repeats the programs of a rollout, in the same order of hosts. As in the
// rollout, those before a host's order and after its return do not use the budget.
func (b *updateBench) recordPrograms(name string, began time.Time, took, settle time.Duration) (replay func()) {
	logs, count, ended := map[*lab.Host]programLog{}, 0, began.Add(took)
	for _, h := range b.Hosts() {
		log := b.readProgramLog(h, began, ended)
		logs[h], count = log, count+len(log.programs)
		settled := log.restarted.Add(settle)
		for file, script := range map[string]string{
			"ahead":  log.between(began, log.ordered, true),
			"before": log.between(log.ordered, log.restarted, false),
			"during": log.between(log.restarted, settled, true),
			"after":  log.between(settled, log.entered, false),
			"later":  log.between(log.entered, ended, true),
		} {
			b.must(h.Put(b.Context(), "/root/"+file, 0o700, []byte(script)))
		}
	}
	fmt.Printf("bench packages_%s_programs_run %.0f programs/host\n", name, float64(count)/float64(len(logs)))
	hosts := slices.SortedFunc(slices.Values(b.Hosts()), func(x, y *lab.Host) int { return logs[x].ordered.Compare(logs[y].ordered) })
	// The settling time counts from the start of nginx, as it does for the agent.
	script := fmt.Sprintf(`export LC_ALL=C
sh /root/before
%s
sh /root/during </dev/null >/dev/null 2>&1 &
sleep $(awk "BEGIN { left = $(stat -c %%.3Y /run/nginx.pid) + %.0f - $(date +%%s.%%N); print (left > 0 ? left : 0) }")
sh /root/after
setsid sh /root/later </dev/null >/dev/null 2>&1 &`, b.bareInstall(), settle.Seconds())
	return func() {
		b.everywhere("LC_ALL=C setsid sh /root/ahead </dev/null >/dev/null 2>&1 &")
		b.inBatches(hosts, func(*lab.Host) string { return script })
	}
}
