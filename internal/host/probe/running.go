package probe

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
	systemd "github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/restart"
)

// running is what the processes of one service are made of.
type running struct {
	knownUnit
	// programs are its executables that are no interpreters, and scripts what its interpreters run.
	programs, scripts []string
	language          restart.Language
	listens           bool
	// caller is set if this process runs in it, as when cron or a management agent has started an update.
	caller bool
	// unprivileged is restart.Service.Unprivileged.
	unprivileged bool
	// mapped has the files that it runs code from, and when each was replaced, if it was.
	mapped map[string]time.Time
	// loaded has those files for each of its executables.
	loaded map[string]map[string]bool
}

var (
	// launcher matches the programs that only run another one.
	launcher = lazy.Regexp(`^((da|ba|z|k)?sh|busybox|env|nice|ionice|chrt|setsid|nohup|flock|timeout|sudo|su|runuser|setpriv|tini|dumb-init|start-stop-daemon|php(-fpm)?[0-9.]*)$`)
	// interpreter matches the programs and libraries of the languages, in the order of languages.
	interpreter = lazy.Regexp(`^/(?:usr/)?(?:bin|lib[^/]*)/(?:.*/)?(?:((?:platform-|lib)?python)|((?:lib)?perl)|((?:lib)?ruby)|(nodejs|(?:lib)?node)|(java|libjvm))[0-9.m-]*(?:\.so[0-9.]*)?$`)
	languages   = []restart.Language{restart.Python, restart.Perl, restart.Ruby, restart.Node, restart.Java}
)

// languageOf returns the language that a file of the distribution interprets, or "".
func languageOf(file string) restart.Language {
	groups := interpreter().FindStringSubmatch(file)
	if groups == nil {
		return ""
	}
	return languages[slices.IndexFunc(groups[1:], func(g string) bool { return g != "" })]
}

func interprets(program string) bool {
	return launcher().MatchString(filepath.Base(program)) || languageOf(program) != ""
}

// ownFiles returns the files of the service that it does not map.
func (r *running) ownFiles() []string {
	files := append([]string{r.File}, r.scripts...)
	if !interprets(r.Program) {
		files = append(files, r.Program)
	}
	return slices.DeleteFunc(files, func(file string) bool { return file == "" })
}

// read looks at the processes of the service. Its program is that of the main process. Only if that
// is an interpreter, as with a wrapper script, are the others more than the jobs and sessions that it serves.
func (r *running) read(processes []systemd.Process, files *fileCache) error {
	r.mapped, r.loaded = map[string]time.Time{}, map[string]map[string]bool{}
	main := max(0, slices.IndexFunc(processes, func(p systemd.Process) bool { return p.PID == r.MainPID }))
	if r.started.IsZero() && r.Name != restart.Manager { // systemd does not describe the units of users
		r.started = bootedAt().Add(processes[main].Started)
	}
	wrapped := interprets(processes[main].Program)
	for i, p := range processes {
		if files.spent() {
			break
		}
		maps, err := safefile.OfKernel(filepath.Join(p.Dir, "maps"), maxMaps)
		if errors.Is(err, fs.ErrPermission) {
			return fmt.Errorf("find services that need a restart: %w", err)
		}
		own := i == main || wrapped
		if r.loaded[p.Program] == nil {
			r.loaded[p.Program] = map[string]bool{}
		}
		for _, f := range files.of(p.Dir, maps) {
			r.loaded[p.Program][f.path] = true
			if !f.replaced.Before(r.mapped[f.path]) {
				r.mapped[f.path] = f.replaced
			}
			if own && r.language == "" {
				r.language = f.language
			}
		}
		if own && r.Name != restart.Manager {
			r.addProgram(p)
		}
	}
	mapsKnown := len(r.mapped) > 0 && !files.spent()
	r.unprivileged = mapsKnown && processes[main].UID != 0 && processes[main].Program != ""
	return nil
}

func bootedAt() time.Time {
	var up unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &up) // every supported kernel has that clock
	return time.Now().Add(-time.Duration(up.Nano()))
}

func (r *running) addProgram(p systemd.Process) {
	program := p.Program
	if !interprets(program) {
		if program != "" && !slices.Contains(r.programs, program) {
			r.programs = append(r.programs, program)
		}
		return
	}
	args := p.Arguments()[1:]
	if i := slices.IndexFunc(args, filepath.IsAbs); i >= 0 && !slices.Contains(r.scripts, args[i]) && !interprets(args[i]) {
		r.scripts = append(r.scripts, args[i])
	}
}

// mapping is the inode and the path in a line of /proc/PID/maps.
type mapping struct{ inode, path string }

// mappedFile is a file with code. Its path is "" if it is none of the host's.
type mappedFile struct {
	path     string
	replaced time.Time
	language restart.Language
}

// fileCache looks at each mapped file once.
type fileCache struct {
	host  *Host
	known map[mapping]mappedFile
	// end and room are the time and the number of new files that are left for the current service.
	end  time.Time
	room int
}

// Limits of the look at one service, whose user can map any number of files. All users' own services share one.
const (
	readLimit = 20 * time.Second
	maxMapped = 5000
	maxMaps   = 32 << 20 // bytes, of one process
)

func (c *fileCache) renewLimits() { c.end, c.room = time.Now().Add(readLimit), maxMapped }

func (c *fileCache) spent() bool { return c.room <= 0 || time.Now().After(c.end) }

// of returns the files that a process runs code from.
func (c *fileCache) of(dir string, maps []byte) (all []mappedFile) {
	for line := range bytes.Lines(maps) {
		head, path, isFile := bytes.Cut(bytes.TrimSuffix(line, []byte("\n")), []byte(" /"))
		f := bytes.Fields(head) // addresses, rights, offset, device, inode
		if !isFile || len(f) != 5 || !bytes.Contains(f[1], []byte("x")) {
			continue
		}
		m := mapping{string(f[4]), "/" + string(path)}
		file, known := c.known[m]
		if !known && !c.spent() {
			c.room--
			file = c.look(dir, m, string(line))
			c.known[m] = file
		}
		if file.path != "" {
			all = append(all, file)
		}
	}
	return all
}

func (c *fileCache) look(dir string, m mapping, line string) mappedFile {
	if !strings.HasSuffix(m.path, " (deleted)") {
		// A process with a root of its own may have another file under the same name.
		info, err := os.Stat(filepath.Join(c.host.Root, m.path))
		if err != nil || strconv.FormatUint(info.Sys().(*syscall.Stat_t).Ino, 10) != m.inode {
			return mappedFile{}
		}
		return mappedFile{path: m.path, language: languageOf(m.path)}
	}
	if path := systemd.InstalledName(m.path); c.host.isRestored(path, m.inode) {
		return mappedFile{path: path, language: languageOf(path)}
	}
	path := c.host.replaced(dir, line, c.end)
	if path == "" {
		return mappedFile{}
	}
	// The successor's change time is that of the update. Without one, the directory's is.
	for at := path; ; at = filepath.Dir(at) {
		var info unix.Stat_t
		if err := unix.Stat(filepath.Join(c.host.Root, at), &info); err == nil || at == "/" {
			return mappedFile{path, time.Unix(info.Ctim.Unix()), languageOf(path)}
		}
	}
}
