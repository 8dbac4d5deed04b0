package update

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
)

// Needs implements Dependencies.
func (o origins) Needs(ctx context.Context, service string, own, used []string) ([]string, error) {
	const properties = "FragmentPath,DropInPaths,EnvironmentFiles,Environment,ExecCondition,ExecStartPre,ExecStart,ExecStartPost"
	unit, err := o.Ask(ctx, "systemctl", "show", "--property="+properties, "--", service)
	if err != nil {
		return nil, fmt.Errorf("query unit %s: %w", service, err)
	}
	dir, err := o.Ask(ctx, "systemctl", "show", "--value", "--property=WorkingDirectory", "--", service)
	if err != nil {
		return nil, fmt.Errorf("query unit %s: %w", service, err)
	}
	files, err := startFiles(unit, strings.Trim(dir, "!-\n"))
	if err != nil {
		return nil, fmt.Errorf("read the start scripts of %s: %w", service, err)
	}
	owners, err := o.database.Owners(ctx, files)
	if err != nil {
		return nil, err
	}
	relations, err := o.database.Relations(ctx)
	if err != nil {
		return nil, err
	}
	names := slices.Concat(own, used, relations.Plugins(own))
	for _, of := range owners {
		names = append(names, of...)
	}
	return relations.Closure(names), nil
}

// Limits of the look at a service's scripts, which its user may have written.
const (
	maxScripts    = 100
	maxScriptSize = 1 << 20 // bytes
	maxCandidates = 200000
)

var (
	// fileWord matches what may be a command or a path.
	fileWord = lazy.Regexp(`[\w/.][\w/.+@-]*`)
	// unitCommand matches the program of a unit's command, and the script if that program is an interpreter.
	unitCommand = lazy.Regexp(`path=(/\S*?(?:(?:/env|sh|python[0-9.]*|perl|ruby|node|php[0-9.]*) ; argv\[\]=\S+(?: -\S+)* (/\S+))?) `)
	// scriptName matches the scripts and settings that need no #! line.
	scriptName = lazy.Regexp(`\.(sh|bash|env|py|pl|rb|php|js)$|^/etc/(default|sysconfig)/`)

	stockDirs = []string{"/usr/sbin", "/usr/bin", "/sbin", "/bin"}
	localDirs = []string{"/usr/local/sbin", "/usr/local/bin"}
)

// script is a text whose words may name files, also relative to dir.
type script struct{ dir, text string }

// startFiles returns the files that the text of a unit names, and those that these name in turn. It takes every word
// for a possible command or path, so it finds too many rather than too few. dir is the unit's working directory.
func startFiles(unit, dir string) (files []string, err error) {
	scripts, err := commandsOf(unit)
	if err != nil {
		return nil, err
	}
	scripts, seen := append(scripts, script{dir, unit}), map[string]bool{}
	for i := 0; i < len(scripts); i++ {
		for _, word := range fileWord().FindAllString(scripts[i].text, -1) {
			for _, path := range pathsOf(word, dir, scripts[i].dir) {
				if len(seen) > maxCandidates || len(scripts) > maxScripts {
					return nil, errors.New("they name too many files")
				}
				isNew := !seen[path] && isFile(path)
				if seen[path] = true; !isNew {
					continue
				}
				files = append(files, path)
				// The words of a distribution's command would lead to most others, and its package has dependencies.
				if slices.Contains(stockDirs, filepath.Dir(path)) {
					continue
				}
				if text, _ := scriptIn(path, scriptName().MatchString(path)); text != "" { // most words name nothing that runs
					scripts = append(scripts, script{filepath.Dir(path), text})
				}
			}
		}
	}
	return files, nil
}

// commandsOf returns the scripts that a unit runs itself. It fails if one of its programs cannot be read.
func commandsOf(unit string) (scripts []script, err error) {
	for _, match := range unitCommand().FindAllStringSubmatch(unit, -1) {
		path, _, _ := strings.Cut(cmp.Or(match[2], match[1]), " ")
		text, err := scriptIn(path, match[2] != "")
		if err != nil {
			return nil, err
		}
		scripts = append(scripts, script{filepath.Dir(path), text})
	}
	return scripts, nil
}

// pathsOf returns the files that a word may stand for, in a script that runs in one of some directories.
// Of "$(dirname $0)/start.sh", the word is only what looks like an absolute path.
func pathsOf(word string, dirs ...string) (paths []string) {
	isPath := strings.Contains(word, "/")
	if !isPath && !scriptName().MatchString(word) {
		dirs = nil
	}
	if !isPath {
		dirs = slices.Concat(dirs, localDirs, stockDirs)
	}
	if filepath.IsAbs(word) {
		dirs = append(dirs, "/")
	}
	for _, dir := range dirs {
		if path := filepath.Join(dir, word); filepath.IsAbs(path) && !isVolatile(path) {
			paths = append(paths, path)
		}
	}
	return paths
}

// isVolatile reports whether a path is below a directory that no package or deployment writes to.
func isVolatile(path string) bool {
	top, _, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	return slices.Contains([]string{"proc", "sys", "dev", "run"}, top) || strings.HasPrefix(path, "/var/log/")
}

// visible returns a name under which the agent sees a file of the host. Its sandbox hides home directories.
func visible(path string) string {
	if _, err := os.Lstat(path); err != nil && hiddenDir().MatchString(path) {
		return "/proc/1/root" + path
	}
	return path
}

var hiddenDir = lazy.Regexp(`^/(home|root|tmp|var/tmp)/`)

func isFile(path string) bool {
	info, err := os.Stat(visible(path))
	return err == nil && info.Mode().IsRegular()
}

// scriptIn returns the text of a script, or "" for any other file. interpreted is set if it needs no #! line.
func scriptIn(path string, interpreted bool) (string, error) {
	f, err := safefile.Open(visible(path))
	if err != nil {
		return "", err
	}
	defer f.Close()
	r := bufio.NewReader(io.LimitReader(f, maxScriptSize))
	head, _ := r.Peek(4) // a shorter file is read whole
	if isScript := interpreted || bytes.HasPrefix(head, []byte("#!")); !isScript || string(head) == "\x7fELF" {
		return "", nil
	}
	text, err := io.ReadAll(r)
	return string(text), err
}
