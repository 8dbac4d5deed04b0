// Package modprobe reads what a host's kernel has for modules, and keeps afloat's one file of
// rules for modprobe. What goes into it is for package shield to say.
package modprobe

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/durable"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/shield"
)

// File has the rules. Of several for one module modprobe takes the first, by the names of the files.
const File = "etc/modprobe.d/00-afloat-shield.conf"

// Limits of what is read, in bytes.
const (
	maxIndex = 32 << 20
	maxRules = 256 << 10
)

// Host is a machine, by its root folder.
type Host struct{ Root string }

// Tree reads depmod's indexes of a kernel.
func (h Host) Tree(release string) (shield.Tree, error) {
	t, dir := shield.Tree{}, filepath.Join(h.Root, "lib/modules", release)
	change := func(name string, do func(*shield.Module)) {
		if m, known := t[kernel.ModuleName(name)]; known {
			do(&m)
			t[kernel.ModuleName(name)] = m
		}
	}
	err := errors.Join(
		eachLine(filepath.Join(dir, "modules.dep"), 1, func(f []string) {
			t[nameOf(f[0])] = shield.Module{Path: strings.TrimPrefix(strings.TrimSuffix(f[0], ":"), "kernel/"), Needs: namesOf(f[1:])}
		}),
		eachLine(filepath.Join(dir, "modules.alias"), 3, func(f []string) {
			change(f[len(f)-1], func(m *shield.Module) { m.Device = m.Device || shield.ByDevice(f[1]) })
		}),
		eachLine(filepath.Join(dir, "modules.softdep"), 3, func(f []string) {
			change(f[1], func(m *shield.Module) { m.Soft, m.Needs = true, append(m.Needs, namesOf(f[2:])...) })
		}),
	)
	if err != nil {
		return nil, fmt.Errorf("read the kernel's module index: %w", err)
	}
	return t, nil
}

func nameOf(file string) string {
	name, _, _ := strings.Cut(path.Base(file), ".ko")
	return kernel.ModuleName(name)
}

func namesOf(files []string) (out []string) {
	for _, f := range files {
		out = append(out, nameOf(f))
	}
	return out
}

// eachLine gives the words of the lines that have so many at least, and are no comments.
func eachLine(file string, least int, do func([]string)) error {
	f, err := safefile.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	in := &io.LimitedReader{R: f, N: maxIndex}
	lines := bufio.NewScanner(in)
	for lines.Scan() {
		if words := strings.Fields(lines.Text()); len(words) >= least && words[0] != "#" {
			do(words)
		}
	}
	if in.N == 0 {
		return fmt.Errorf("%s is larger than %d bytes", file, maxIndex)
	}
	return lines.Err()
}

// Loaded are the modules that are.
func (h Host) Loaded() (names []string, err error) {
	err = eachLine(filepath.Join(h.Root, "proc/modules"), 1, func(f []string) { names = append(names, f[0]) })
	return names, err
}

// Change replaces the rules by what a function makes of them, and returns that. Daemon and
// root's command exclude each other by a lock on a file that no user can open.
func (h Host) Change(state string, change func(shield.Rules) (shield.Rules, error)) (shield.Rules, error) {
	lock, err := safefile.OpenFile(filepath.Join(state, "shield.lock"), os.O_CREATE|os.O_RDONLY, 0o600)
	if err == nil {
		defer lock.Close()
		err = unix.Flock(int(lock.Fd()), unix.LOCK_EX)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // without its folder there is no daemon
		return shield.Rules{}, fmt.Errorf("lock the modprobe rules: %w", err)
	}
	old, err := h.read()
	if err != nil {
		return shield.Rules{}, err
	}
	was := shield.ParseRules(old)
	next, err := change(was)
	if err != nil || next.String() == was.String() && (old == "" || len(was.Orders) > 0) {
		return was, err
	}
	return next, h.write(next.String())
}

func (h Host) read() (string, error) {
	f, err := safefile.Open(filepath.Join(h.Root, File))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxRules))
	return string(text), err
}

func (h Host) write(text string) error {
	file := filepath.Join(h.Root, File)
	if text == "" {
		return errors.Join(os.Remove(file), durable.SyncDir(filepath.Dir(file)))
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return safefile.Replace(file, []byte(text), 0o644)
}
