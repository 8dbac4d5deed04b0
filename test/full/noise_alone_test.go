package full

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/lab"
)

// loneTimers are the lines of agent.yaml that scale a lone host's timers.
var loneTimers = fmt.Sprintf("verify-within: %s\nsettle-for: %s\n", noiseVerify, noiseSettle)

// waitsForLock matches the progress of a host that waits for another package manager.
var waitsForLock = regexp.MustCompile(`(?i)\block|package manager`)

// loneHost updates a host with afloat-agent update.
type loneHost struct {
	*fleet
	host   *lab.Host
	watch  time.Duration
	report *noiseReport
	// progressFile is the path on this machine of what the current run has printed. Polling it needs no command.
	progressFile string
	// codes are the exit codes of the runs so far.
	codes []int
}

func (f *fleet) newLoneHost(h *lab.Host, settings string, watch time.Duration, report *noiseReport) *loneHost {
	f.Helper()
	f.must(h.Put(f.Context(), "/etc/afloat/agent.yaml", 0o644, []byte(loneTimers+settings)))
	return &loneHost{fleet: f, host: h, watch: watch, report: report, progressFile: fmt.Sprintf("/proc/%d/cwd/root/root/progress", h.PID())}
}

// progress returns the last step that the current run has printed.
func (l *loneHost) progress() (last string) {
	text, _ := os.ReadFile(l.progressFile) // it is missing between runs
	for line := range strings.Lines(string(text)) {
		if !strings.Contains(line, " warning: ") {
			last = line
		}
	}
	return last
}

func (l *loneHost) watches(*lab.Host) bool {
	return strings.Contains(l.progress(), "watching the host")
}

// update runs the agent once, and returns its exit code.
func (l *loneHost) update() int {
	l.Helper()
	ctx, cancel := context.WithTimeout(l.Context(), stackLimit)
	defer cancel()
	l.report.note("run %d starts", len(l.codes)+1)
	out, err := l.host.Exec(ctx, "sh", "-c", fmt.Sprintf(`afloat-agent update --refresh=false --watch=%s --wait=%s >/root/result 2>/root/progress
code=$?; cat /root/progress /root/result; rm /root/progress; exit $code`, l.watch, noiseVerify))
	l.must(err)
	l.report.note("run %d exits with %d:\n%s", len(l.codes)+1, out.Code, out.Output())
	l.codes = append(l.codes, out.Code)
	return out.Code
}

func (l *loneHost) run(j *jobs) {
	l.Helper()
	ctx, cancel := context.WithCancel(l.Context())
	polled := make(chan struct{})
	go func() {
		defer close(polled)
		for range wait.Poll(ctx, 200*time.Millisecond) {
			if waitsForLock.MatchString(l.progress()) {
				j.reach(l.host, lockWait)
			}
			if l.watches(l.host) {
				j.reach(l.host, inWatch)
			}
		}
	}()
	defer func() {
		cancel()
		<-polled
		j.end()
	}()
	l.update()
}

func (l *loneHost) held() bool { return false }

func (l *loneHost) blocks() []noiseBlock { return l.blocksOn(l.host) }

func (f *fleet) blocksOn(h *lab.Host) (all []noiseBlock) {
	f.Helper()
	var status struct {
		Packages struct {
			Blocked []struct {
				blockVerdict
				Sources []string `json:"sources"`
			} `json:"blocked"`
		} `json:"packages"`
	}
	out, err := h.Exec(f.Context(), "afloat-agent", "status", "--output=json")
	f.must(err)
	f.must(json.Unmarshal([]byte(out.Stdout), &status))
	for _, b := range status.Packages.Blocked {
		for _, source := range b.Sources {
			all = append(all, noiseBlock{b.blockVerdict, source})
		}
	}
	return all
}
