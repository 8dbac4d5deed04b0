package livepatch

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/model/kernel"
)

const (
	moduleDir = "module" // below /sys
	idNote    = "notes/.note.gnu.build-id"
	// maxModuleFile bounds the file of a module, in bytes.
	maxModuleFile = 256 << 20
)

// BuildID is the build id of a loaded module, "" if it has none. known is false if
// no module of that name is loaded.
func (k *Kernel) BuildID(module string) (id string, known bool, err error) {
	if !fs.ValidPath(module) || strings.Contains(module, "/") || module == "." {
		return "", false, fmt.Errorf("read build ID: invalid module name %q", module)
	}
	note, err := k.sys.ReadFile(filepath.Join(moduleDir, module, idNote))
	if err == nil {
		id, _ = kernel.ParseBuildID(note)
		return id, true, nil
	}
	if _, there := k.sys.Stat(filepath.Join(moduleDir, module)); there == nil {
		return "", true, nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return "", false, fmt.Errorf("read build ID of module %s: %w", module, err)
	}
	return "", false, nil
}

// FileBuildID is the same of the file that modprobe would load. known is false where
// depmod knows of none.
func (k *Kernel) FileBuildID(module string) (id string, known bool, err error) {
	path, err := k.File(module)
	if path == "" || err != nil {
		return "", false, err
	}
	_, id, err = readModule(path)
	return id, err == nil, err
}

// File is the one that modprobe would load, which depmod has chosen among all of that
// name; "" where it knows of none.
func (k *Kernel) File(module string) (string, error) {
	release, err := k.proc.ReadFile("sys/kernel/osrelease")
	if err != nil {
		return "", fmt.Errorf("read kernel release: %w", err)
	}
	dir := filepath.Join(k.modules, strings.TrimSpace(string(release)))
	index, err := safefile.ReadFile(filepath.Join(dir, "modules.dep"))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("read the module index: %w", err)
	}
	for line := range bytes.Lines(index) {
		path, _, ok := strings.Cut(string(line), ":")
		if !ok || kernel.ModuleName(path) != module {
			continue
		}
		if !filepath.IsAbs(path) {
			path = filepath.Join(dir, path)
		}
		return path, nil
	}
	return "", nil
}

// Imports returns the symbols that a loaded module imports. The kernel does not keep them,
// so it fails unless the file that modprobe would load is the loaded build.
func (k *Kernel) Imports(module string) ([]string, error) {
	loaded, _, err := k.BuildID(module)
	if err != nil {
		return nil, err
	}
	path, err := k.File(module)
	if err != nil {
		return nil, err
	}
	if path == "" {
		return nil, fmt.Errorf("module %s is not in modules.dep", module)
	}
	file, id, err := readModule(path)
	if err != nil {
		return nil, err
	}
	if id != loaded {
		return nil, fmt.Errorf("%s is not the loaded build of module %s", path, module)
	}
	m, err := kernel.ParseModule(bytes.NewReader(file))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return m.Imports(), nil
}

// readModule returns the decompressed file of a module, and its build ID if it has one.
func readModule(path string) (file []byte, buildID string, err error) {
	if st, err := os.Stat(path); err != nil || st.Size() > maxModuleFile {
		return nil, "", errors.Join(err, fmt.Errorf("read module: %s is unreadable or too large", path))
	}
	packed, err := safefile.ReadFile(path)
	if err != nil {
		return nil, "", fmt.Errorf("read module: %w", err)
	}
	if file, err = kernel.Decompress(packed); err != nil {
		return nil, "", fmt.Errorf("read module %s: %w", path, err)
	}
	id, _, err := kernel.ReadBuildIDNote(bytes.NewReader(file))
	if errors.Is(err, kernel.ErrNoIdentity) {
		return file, "", nil
	}
	return file, fmt.Sprintf("%x", id), err
}
