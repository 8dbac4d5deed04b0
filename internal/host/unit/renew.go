package unit

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/model/software"
)

const (
	renewalPoll = 100 * time.Millisecond
	// renewalEnd is how long an old main process may take to end once it is told to drop its connections.
	renewalEnd = 10 * time.Second
)

// Renew has those of some services replace their own processes that can do so without closing their sockets.
// It returns the ones that have, and those whose new processes did not start, which a restart would take down.
// The start of the new processes and the end of the old ones each get some time. The others need a restart, and may
// have both kinds of processes until then. Repeating it after a crash is safe.
func (s *Systemd) Renew(ctx context.Context, names []string, patience time.Duration) (renewed, unable []string) {
	all, _ := Processes("/") // without them, all are restarted
	done, failed := make([]bool, len(names)), make([]bool, len(names))
	var renewing sync.WaitGroup
	for i, name := range names {
		if slices.ContainsFunc(all[name], func(p Process) bool { return renewalOf(p) != "" }) {
			r := &renewal{Systemd: s, name: name, patience: patience, before: all[name]}
			renewing.Go(func() {
				done[i] = r.run(ctx)
				failed[i] = !done[i] && r.tried && r.unchanged(ctx)
			})
		}
	}
	renewing.Wait()
	for i, name := range names {
		if done[i] {
			renewed = append(renewed, name)
		} else if failed[i] {
			unable = append(unable, name)
		}
	}
	return renewed, unable
}

func renewalOf(p Process) software.Renewal {
	return software.OfExecutable(filepath.Base(p.Program)).Renewal
}

// renewal is that of one service. All its signals go through systemd, which knows the main process.
type renewal struct {
	*Systemd
	name     string
	patience time.Duration
	before   []Process
	main     Process
	// tried is set once it has been told to start new processes.
	tried bool
}

// state returns the unit's properties, or nil unless it is active and has no job.
func (r *renewal) state(ctx context.Context) map[string]string {
	text, _ := r.Ask(ctx, "systemctl", "show", "--property=ActiveState,Job,MainPID,Type,PIDFile,CanReload", "--", r.name) // it is then not active
	if u := parse(text); u["ActiveState"] == "active" && u["Job"] == "" {
		return u
	}
	return nil
}

func (r *renewal) run(ctx context.Context) bool {
	u := r.state(ctx)
	i := slices.IndexFunc(r.before, func(p Process) bool { return strconv.Itoa(p.PID) == u["MainPID"] })
	if i < 0 {
		return false
	}
	switch r.main = r.before[i]; renewalOf(r.main) {
	case software.Reload:
		return u["CanReload"] == "yes" && r.reload(ctx)
	case software.Handover: // systemd follows a service to a new main process only through its PIDFile
		return u["Type"] == "forking" && u["PIDFile"] != "" && !r.needsVariables(ctx) && r.handOver(ctx)
	}
	return false
}

// needsVariables reports whether the unit may set variables that a handover would drop, such as LD_PRELOAD.
func (r *renewal) needsVariables(ctx context.Context) bool {
	text, err := r.Ask(ctx, "systemctl", "show", "--property=ExecStart,Environment,EnvironmentFiles", "--", r.name)
	return err != nil || setsVariables(text)
}

var assignment = lazy.Regexp(`(?m)(?:^|[\s"])(\w+)=`)

// setsVariables reports whether a unit with some properties sets a variable other than those in its command.
func setsVariables(properties string) bool {
	u := parse(properties)
	settings := []string{u["Environment"]}
	for line := range strings.Lines(properties) {
		file, isFile := strings.CutPrefix(line, "EnvironmentFiles=/")
		if !isFile {
			continue
		}
		file, _, _ = strings.Cut(file, " (ignore_errors=")
		text, err := safefile.Bytes("/"+file, input.MaxSettings)
		if strings.ContainsAny(file, "*?[") || err != nil && !errors.Is(err, fs.ErrNotExist) {
			return true
		}
		settings = slices.AppendSeq(settings, strings.Lines(string(text)))
	}
	for _, line := range settings {
		if strings.HasPrefix(strings.TrimSpace(line), "#") {
			continue
		}
		for _, m := range assignment().FindAllStringSubmatch(line, -1) {
			if !strings.Contains(u["ExecStart"], "${"+m[1]+"}") && !strings.Contains(u["ExecStart"], "$"+m[1]+" ") {
				return true
			}
		}
	}
	return false
}

// unchanged reports whether the service runs with workers from before, and has no new one.
func (r *renewal) unchanged(ctx context.Context) bool {
	all, _ := Processes("/") // it then has none
	now := all[r.name]
	return len(now) > 1 && !slices.ContainsFunc(now, func(p Process) bool { return !r.isOld(p) && p.Program == r.main.Program }) &&
		r.state(ctx)["MainPID"] == strconv.Itoa(r.main.PID)
}

func (r *renewal) reload(ctx context.Context) bool {
	r.tried = true
	if _, err := r.Ask(ctx, "systemctl", "reload", "--", r.name); err != nil {
		return false
	}
	started := func(now []Process) bool { return slices.ContainsFunc(now, func(p Process) bool { return !r.isOld(p) }) }
	ended := func(now []Process) bool {
		return !slices.ContainsFunc(now, func(p Process) bool { return r.isOld(p) && p.PID != r.main.PID })
	}
	return r.await(ctx, r.patience, started) && r.await(ctx, r.patience, ended) && r.state(ctx) != nil
}

func (r *renewal) handOver(ctx context.Context) bool {
	started := func(now []Process) bool { // the new main process is a child of the old one, and has workers
		return slices.ContainsFunc(now, func(p Process) bool {
			return p.Parent == r.main.PID && p.UID == r.main.UID && slices.ContainsFunc(now, func(q Process) bool { return q.Parent == p.PID })
		})
	}
	ended := func(now []Process) bool {
		return !slices.ContainsFunc(now, func(p Process) bool { return p.PID == r.main.PID })
	}
	if r.tried = r.signal(ctx, "USR2"); !r.tried || !r.await(ctx, r.patience, started) || !r.signal(ctx, "QUIT") {
		return false
	}
	if !r.await(ctx, r.patience, ended) { // this ends only the connections that the old workers still have
		r.signal(ctx, "TERM")
	}
	return r.await(ctx, renewalEnd, ended) && r.state(ctx) != nil
}

// signal sends a signal to the old main process, and reports whether that has worked.
func (r *renewal) signal(ctx context.Context, name string) bool {
	if r.state(ctx)["MainPID"] != strconv.Itoa(r.main.PID) {
		return false
	}
	_, err := r.Ask(ctx, "systemctl", "kill", "--kill-who=main", "--signal="+name, "--", r.name)
	return err == nil
}

func (r *renewal) isOld(p Process) bool {
	return slices.ContainsFunc(r.before, func(q Process) bool { return q.PID == p.PID && q.Started == p.Started })
}

// await reports whether the service's processes meet a condition within some time.
func (r *renewal) await(ctx context.Context, limit time.Duration, met func([]Process) bool) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for range wait.Poll(ctx, renewalPoll) {
		if all, err := Processes("/"); err != nil || len(all[r.name]) == 0 {
			return false
		} else if met(all[r.name]) {
			return true
		}
	}
	return false
}
