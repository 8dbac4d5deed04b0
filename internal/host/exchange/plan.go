package exchange

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/model/kernel"
)

// build is one of a module.
type build struct {
	file
	id string
	*kernel.Module
}

var (
	buildName = lazy.Regexp(`^[A-Za-z0-9][A-Za-z0-9_.+~-]{0,200}$`)
	endings   = []string{".ko", ".ko.xz", ".ko.zst", ".ko.gz"}
)

// Names lists the builds that may be ordered, under the names by which they are.
func (h *Host) Names() []string {
	entries, err := os.ReadDir(h.Builds)
	if err != nil {
		return nil
	}
	var names []string
	for _, e := range entries {
		name, ending, found := strings.Cut(e.Name(), ".ko")
		if found && buildName().MatchString(name) && slices.Contains(endings, ".ko"+ending) {
			names = append(names, name)
		}
	}
	return names
}

// plan finds the loaded build, the next one, and the devices that use the module. If both
// are the same, there is nothing to do.
func (h *Host) plan(name string) (old, next build, devices []device, err error) {
	if next, err = h.ordered(name); err != nil {
		return old, next, nil, err
	}
	loaded, known, err := h.Kernel.BuildID(next.Name)
	switch {
	case err != nil:
		return old, next, nil, err
	case !known:
		return old, next, nil, fmt.Errorf("module %s is not loaded on the host, so there is nothing to swap; select other hosts", next.Name)
	case loaded == next.id:
		return next, next, nil, nil
	}
	if old, err = h.present(next.Name, loaded); err != nil {
		return old, next, nil, err
	}
	if old.Vermagic != next.Vermagic {
		return old, next, nil, fmt.Errorf("%s was built for kernel %s, but the loaded module is for %s", next.Path, next.Vermagic, old.Vermagic)
	}
	devices, err = h.devices(old)
	return old, next, devices, err
}

// ordered reads a build of the owner's.
func (h *Host) ordered(name string) (build, error) {
	if !buildName().MatchString(name) {
		return build{}, fmt.Errorf("invalid build name %.200q", name)
	}
	for _, ending := range endings {
		path := filepath.Join(h.Builds, name+ending)
		if info, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err == nil && info.Mode()&0o022 != 0 {
			return build{}, fmt.Errorf("%s is writable by group or others; run \"chmod go-w\" on it", path)
		}
		return readBuild(path)
	}
	return build{}, fmt.Errorf("%s was not found on the host; copy the build there first", filepath.Join(h.Builds, name+endings[0]))
}

// present finds the file of what is loaded now: without it there is no way back.
func (h *Host) present(module, id string) (build, error) {
	paths := []string{}
	for _, name := range h.Names() {
		for _, ending := range endings {
			paths = append(paths, filepath.Join(h.Builds, name+ending))
		}
	}
	file, err := h.Kernel.File(module)
	if err != nil {
		return build{}, err
	}
	for _, path := range append(paths, file) {
		if b, err := readBuild(path); err == nil && id != "" && b.id == id && b.Name == module {
			return b, nil
		}
	}
	return build{}, fmt.Errorf("no fallback: the loaded build of %s (build ID %s) was not found on disk; copy it to %s", module, id, h.Builds)
}

const maxBuild = 256 << 20 // bytes

func readBuild(path string) (build, error) {
	info, err := os.Stat(path)
	if err != nil {
		return build{}, fmt.Errorf("read module: %w", err)
	}
	if !info.Mode().IsRegular() || info.Size() > maxBuild {
		return build{}, fmt.Errorf("read module: %s is not a regular file, or is too large", path)
	}
	packed, err := safefile.ReadFile(path)
	if err != nil {
		return build{}, fmt.Errorf("read module: %w", err)
	}
	content, err := kernel.Decompress(packed)
	if err != nil {
		return build{}, fmt.Errorf("read module %s: %w", path, err)
	}
	return file{Path: path, Content: content}.parse()
}

func (f file) parse() (build, error) {
	b := build{file: f}
	var err error
	if b.Module, err = kernel.ParseModule(bytes.NewReader(f.Content)); err != nil {
		return b, fmt.Errorf("read module %s: %w", f.Path, err)
	}
	id, _, err := kernel.ReadBuildIDNote(bytes.NewReader(f.Content))
	if err != nil {
		return b, fmt.Errorf("read module %s: %w", f.Path, err)
	}
	b.id = fmt.Sprintf("%x", id)
	return b, nil
}
