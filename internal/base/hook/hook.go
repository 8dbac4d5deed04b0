// Package hook finds the programs by which a host's owner has a say in what afloat does
// there: those of drain.d, return.d, veto.d and checks.d.
package hook

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/afloat-project/afloat/internal/base/subprocess"
)

// most is more than anybody has.
const most = 100

// In lists the programs of a folder, in the order of their names. One that would not run,
// or that others than its owner may write to, is an error that names it beside the others: a
// check that is left out in silence lets everything pass. A folder that is not there has none.
func In(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("find hooks: %w", err)
	}
	var names []string
	var refused []error
	for _, e := range entries {
		if leftover(e.Name()) {
			continue
		}
		if err := Check(filepath.Join(dir, e.Name())); err != nil {
			refused = append(refused, err)
			continue
		}
		names = append(names, e.Name())
	}
	switch {
	case len(names) > most:
		return nil, fmt.Errorf("%s has %d hooks (limit: %d)", dir, len(names), most)
	case len(refused) > 0:
		return names, list(refused)
	}
	return names, nil
}

// list is errors in one line, as a report shows them.
type list []error

func (l list) Error() string {
	var all []string
	for _, err := range l {
		all = append(all, err.Error())
	}
	return strings.Join(all, "; ")
}

func (l list) Unwrap() []error { return l }

// Check returns why the agent does not run a hook, or nil.
func Check(path string) error {
	if err := Executable(path); err != nil {
		return err
	}
	if err := subprocess.Check(path); err != nil {
		return fmt.Errorf("%w; run chown root and chmod go-w on that path", err)
	}
	return checkInterpreter(path)
}

// Executable returns an error unless a program can run, and only its owner can write to it.
func Executable(path string) error {
	info, err := os.Stat(path) // of what a link leads to
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("hook %s is missing, or is a broken link: restore it, or remove the link (%w)", path, fs.ErrNotExist)
	case err != nil:
		return fmt.Errorf("find hooks: %w", err)
	case !info.Mode().IsRegular() || info.Mode()&0o100 == 0:
		return fmt.Errorf("hook %s is not an executable file: run chmod +x on it, or remove it", path)
	case info.Mode()&0o022 != 0:
		return fmt.Errorf("hook %s is writable by group or others: run chmod go-w on it", path)
	}
	return nil
}

// leftover says whether an editor or a package manager has left the file there.
func leftover(name string) bool {
	return strings.HasPrefix(name, ".") || strings.HasSuffix(name, "~") ||
		strings.Contains(name, ".dpkg-") || strings.Contains(name, ".rpm") || strings.HasSuffix(name, ".ucf-dist")
}
