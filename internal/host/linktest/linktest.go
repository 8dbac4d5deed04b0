// Package linktest finds the libraries and symbols that programs would lack at their next start.
//
// It asks the host's own dynamic loader, because only that knows the search path and the symbol versions. The loader
// maps a program and may run parts of it. So it runs as nobody, and is given only files that root controls.
package linktest

import (
	"context"
	"debug/elf"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/base/subprocess"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/transient"
)

// Inputs are the files and directories, apart from packages and the program, that decide what the loader finds.
func Inputs() []string {
	return []string{"/etc/ld.so.conf", "/etc/ld.so.conf.d", "/etc/ld.so.preload"}
}

// Program is an executable with the files that its processes have mapped. Those include its plugins, which
// take symbols from the program and from each other, so all are loaded together.
type Program struct {
	Path   string
	Mapped []string
}

// Result is what the loader has said about a program.
type Result struct {
	// Judged is unset if it has said nothing, for example because the program is a script or is static.
	Judged bool
	// Problems are the missing libraries, versions of libraries, and symbols, sorted. Many working programs lack
	// symbols that they never call, so only a new problem means anything.
	Problems []string
	// partial is set if another user can change one of the mapped files, so that it was left out.
	partial bool
}

// Comparable reports whether the result is that of a running program as it was started, and can serve as a baseline.
// Otherwise the loader has missed a file that the program has, and each new use of that file would look like a problem.
func (r Result) Comparable() bool {
	lacksFile := slices.ContainsFunc(r.Problems, func(p string) bool { return !strings.HasPrefix(p, "undefined symbol: ") })
	mayLackFile := r.partial && len(r.Problems) > 0
	return r.Judged && !lacksFile && !mayLackFile
}

// requirer matches the name of the file that lacks something. An update may rename that file.
var requirer = lazy.Regexp(` \([^()]*\)$`)

// Since returns the problems that are not among some earlier ones.
func (r Result) Since(earlier []string) []string {
	known := map[string]bool{}
	for _, p := range earlier {
		known[requirer().ReplaceAllString(p, "")] = true
	}
	return slices.DeleteFunc(slices.Clone(r.Problems), func(p string) bool { return known[requirer().ReplaceAllString(p, "")] })
}

const (
	nobody    = 65534
	timeLimit = 30 * time.Second
	// maxMapped bounds the files of one program, and maxProblems its result.
	maxMapped, maxProblems = 400, 200
	// maxOutput is less than a transient.Job keeps, so a shorter output is whole.
	maxOutput = 256 << 10
)

// script takes four arguments for each program. The variables are those of "ldd -r", which cannot preload a file
// without running it. One job for all programs costs a fraction of one for each.
const script = `while [ $# -gt 0 ]; do
LD_TRACE_LOADED_OBJECTS=1 LD_WARN=yes LD_BIND_NOW=yes LD_PRELOAD=$3 LD_LIBRARY_PATH=$4 "$1" "$2" 2>&1
echo "` + statusPrefix + `$?"; shift 4
done | grep -av ' (0x[0-9a-f]*)$'`

const statusPrefix = "@status "

// Test returns a result for each program. run starts a program outside the agent's sandbox.
func Test(ctx context.Context, run boot.Runner, programs []Program) ([]Result, error) {
	results, files := make([]Result, len(programs)), trustedFiles{}
	job := transient.Job{Args: []string{"/bin/sh", "-c", script, "linktest"}, Env: []string{"LC_ALL=C"}, Limit: timeLimit}
	if os.Geteuid() == 0 {
		job.User = &subprocess.User{UID: nobody, GID: nobody}
	}
	var asked []*Result
	for i, p := range programs {
		if args, partial := files.argumentsFor(p); args != nil {
			results[i].partial = partial
			job.Args, asked = append(job.Args, args...), append(asked, &results[i])
		}
	}
	if len(asked) == 0 {
		return results, nil
	}
	out, err := job.Run(ctx, run)
	if err != nil {
		return results, fmt.Errorf("run the link test: %w", err)
	}
	if len(out.Output) > maxOutput {
		return results, errors.New("run the link test: its output is too long")
	}
	var problems []string
	for line := range strings.Lines(out.Output) {
		line = strings.Join(strings.Fields(line), " ")
		status, ended := strings.CutPrefix(line, statusPrefix)
		switch {
		case ended && len(asked) > 0:
			asked[0].judge(status, problems)
			asked, problems = asked[1:], nil
		case problem().MatchString(line):
			problems = append(problems, line)
		}
	}
	return results, nil
}

// judge takes the loader's exit status and complaints. It ends with 127 if it cannot use a file, and higher if it is killed.
func (r *Result) judge(status string, problems []string) {
	problems = slices.Compact(slices.Sorted(slices.Values(problems)))
	complained := len(problems) > 0 && (status == "1" || status == "127")
	if status == "0" || complained {
		r.Judged, r.Problems = true, problems[:min(len(problems), maxProblems)]
		r.partial = r.partial || len(problems) > maxProblems
	}
}

// problem matches the complaints of glibc's loader. It only warns of a missing weak version. A file that
// nobody may not open says nothing about a service with more rights.
var problem = lazy.Regexp("^\\S+ => not found$|^(undefined symbol: |symbol \\S+,? version \\S+ not defined )|: version `[^']+' not found|" +
	`: error while loading shared libraries: |cannot be preloaded \((file too short|invalid ELF header|cannot read file data)`)

// trustedFiles remembers the result of safefile.Trusted, because most programs share most libraries.
type trustedFiles map[string]error

func (t trustedFiles) check(path string) error {
	if _, known := t[path]; !known {
		_, err := os.Stat(path)
		t[path] = errors.Join(err, safefile.Trusted(path))
	}
	return t[path]
}

// argumentsFor returns the script's arguments for a program, or nil if it has no test. It reports whether it has
// left out a file that exists. One that is gone had its version in its name, so the link with its soname
// takes its place. Without that, the loader looks for it.
func (t trustedFiles) argumentsFor(p Program) (args []string, partial bool) {
	if !filepath.IsAbs(p.Path) || len(p.Mapped) > maxMapped || t.check(p.Path) != nil {
		return nil, false
	}
	loader := loaderOf(p.Path)
	if !glibcLoader().MatchString(loader) || t.check(loader) != nil { // another loader would ignore the variables, and run the program
		return nil, false
	}
	var files, dirs []string
	for _, file := range p.Mapped {
		if soname := versioned().FindStringSubmatch(file); soname != nil && errors.Is(t.check(file), os.ErrNotExist) {
			file = soname[1]
		}
		switch err := t.check(file); {
		case file == p.Path, glibcLoader().MatchString(file), errors.Is(err, os.ErrNotExist):
		case err != nil, strings.ContainsAny(file, ": \t\n$;"):
			partial = true
		default:
			files, dirs = append(files, file), append(dirs, filepath.Dir(file))
		}
	}
	// The directories stand in for a service's own LD_LIBRARY_PATH. Others must not be able to add a file there.
	dirs = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(dirs))), isShared)
	return []string{loader, p.Path, strings.Join(files, ":"), strings.Join(dirs, ":")}, partial
}

var versioned = lazy.Regexp(`^(.*\.so\.\d+)\.[^/]+$`)

func isShared(dir string) bool {
	info, err := os.Stat(dir)
	return err != nil || info.Mode()&os.ModeSticky != 0
}

var glibcLoader = lazy.Regexp(`^/.*/(ld(-linux[\w-]*|64)?\.so\.\d+|ld-2\.\d+\.so)$`)

// loaderOf returns the dynamic loader that a trusted program names, or "".
func loaderOf(program string) string {
	const maxPath = 256
	file, err := safefile.Open(program)
	if err != nil {
		return ""
	}
	defer file.Close()
	f, err := elf.NewFile(file)
	if err != nil {
		return ""
	}
	for _, segment := range f.Progs {
		if segment.Type == elf.PT_INTERP {
			path, _ := io.ReadAll(io.LimitReader(segment.Open(), maxPath)) // a part of it matches no loader
			return strings.TrimRight(string(path), "\x00")
		}
	}
	return ""
}
