package kit

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/model/kernel"
)

// MismatchError says that the parts of a kernel do not belong together, or
// that the kernel cannot be live patched.
type MismatchError struct {
	Place string // the file
	Why   string
	Hint  string // what the person can do
}

func (e *MismatchError) Error() string {
	return fmt.Sprintf("cannot create a kit: %s: %s", e.Place, e.Why)
}

// checked is what checking the parts found out.
type checked struct {
	id      kernel.ID
	vmlinux []byte // the unpacked image
}

// checkParts makes sure that the parts are those of one kernel. Errors are a
// *MismatchError where they are not.
func checkParts(ctx context.Context, p Parts) (*checked, error) {
	c := &checked{}
	if err := c.readImage(p.Image); err != nil {
		return nil, err
	}
	config, err := c.checkConfig(p)
	if err != nil {
		return nil, err
	}
	if err := c.checkSource(p); err != nil {
		return nil, err
	}
	exports, err := c.checkSymvers(p)
	if err != nil {
		return nil, err
	}
	return c, c.checkModules(ctx, p, config, exports)
}

func (c *checked) readImage(path string) error {
	image, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("read image: %w", err)
	}
	bad := func(err error) error {
		return &MismatchError{Place: path, Why: err.Error(),
			Hint: "pass the bootable x86-64 image (vmlinuz or bzImage) with --image; the kernel must be linked with a build ID"}
	}
	c.vmlinux = image
	if !bytes.HasPrefix(image, []byte("\x7fELF")) {
		if c.vmlinux, err = kernel.ExtractVmlinux(image); err != nil {
			return bad(err)
		}
	}
	if c.id, err = kernel.ReadID(bytes.NewReader(c.vmlinux)); err != nil {
		return bad(err)
	}
	if !localPattern().MatchString(c.id.Release) {
		return bad(fmt.Errorf("kernel release %q is not a valid kit name", c.id.Release))
	}
	return nil
}

// needed is what a live patch cannot do without, and why.
var needed = []struct{ option, why string }{
	{"CONFIG_X86_64", "only x86-64 kernels are supported"},
	{"CONFIG_LIVEPATCH", "the kernel does not support live patching"},
	{"CONFIG_MODULES", "the kernel cannot load modules"},
	{"CONFIG_KALLSYMS_ALL", "the kernel has no complete symbol table"},
	{"CONFIG_DEBUG_INFO_BTF", "the kernel has no BTF type information"},
}

var configHead = lazy.Regexp(`(?m)^# Linux/x86(?:_64)? (\S+) Kernel Configuration$`)

func (c *checked) checkConfig(p Parts) (map[string]string, error) {
	text, err := os.ReadFile(p.Config)
	if err != nil {
		return nil, fmt.Errorf("read configuration: %w", err)
	}
	config, err := parseConfig(bytes.NewReader(text))
	if err != nil {
		return nil, err
	}
	for _, n := range needed {
		if config[n.option] != "y" {
			return nil, &MismatchError{Place: p.Config, Why: n.option + " is not set: " + n.why,
				Hint: "check that --config is this kernel's configuration; if it is, the kernel can only be updated by a reboot"}
		}
	}
	if m := configHead().FindSubmatch(text); m != nil {
		version, err := sourceVersion(p.Source)
		if err != nil {
			return nil, err
		}
		// Ubuntu's and RHEL's own builds tell make that the release is the version.
		if head := string(m[1]); head != version && head != c.id.Release {
			return nil, &MismatchError{Place: p.Config, Why: fmt.Sprintf("the configuration is for Linux %s, but the source in %s is Linux %s", m[1], p.Source, version),
				Hint: "pass --config and --source from the same kernel build"}
		}
	}
	return config, nil
}

var makeVersion = lazy.Regexp(`(?m)^(VERSION|PATCHLEVEL|SUBLEVEL|EXTRAVERSION) =[ \t]*(\S*)[ \t]*$`)

// sourceVersion reads a tree's version from its Makefile: 6.1.192.
func sourceVersion(tree string) (string, error) {
	place := filepath.Join(tree, "Makefile")
	text, err := os.ReadFile(place)
	if err != nil {
		return "", fmt.Errorf("read source: %w", err)
	}
	v := map[string]string{}
	for _, m := range makeVersion().FindAllSubmatch(text, -1) {
		if _, again := v[string(m[1])]; !again {
			v[string(m[1])] = string(m[2])
		}
	}
	if v["VERSION"] == "" || v["PATCHLEVEL"] == "" {
		return "", &MismatchError{Place: place, Why: "no Linux version found in the Makefile", Hint: "pass the top directory of the kernel source with --source"}
	}
	version := v["VERSION"] + "." + v["PATCHLEVEL"]
	if v["SUBLEVEL"] != "" {
		version += "." + v["SUBLEVEL"]
	}
	return version + v["EXTRAVERSION"], nil
}

// checkSource compares version and patch level only: distributions leave the
// sublevel out of a release. What the source really is, the proof of each build shows.
func (c *checked) checkSource(p Parts) error {
	version, err := sourceVersion(p.Source)
	if err != nil {
		return err
	}
	parts := strings.SplitN(version, ".", 3)
	series := parts[0] + "." + parts[1]
	if rest, ok := strings.CutPrefix(c.id.Release, series); !ok || rest != "" && rest[0] >= '0' && rest[0] <= '9' {
		return &MismatchError{Place: p.Source, Why: fmt.Sprintf("the source is Linux %s, but the image %s is %s", version, p.Image, c.id.Release),
			Hint: "pass the source that this kernel was built from with --source"}
	}
	return nil
}

// checkSymvers wants every export of vmlinux among the image's symbols.
func (c *checked) checkSymvers(p Parts) (kernel.Symvers, error) {
	f, err := os.Open(p.Symvers)
	if err != nil {
		return nil, fmt.Errorf("read exports: %w", err)
	}
	defer f.Close()
	exports, err := kernel.ParseSymvers(f)
	if err != nil {
		return nil, &MismatchError{Place: p.Symvers, Why: err.Error(), Hint: "pass the Module.symvers from the kernel's build with --symvers"}
	}
	symbols, err := kernel.ParseKallsyms(bytes.NewReader(c.vmlinux))
	if err != nil {
		return nil, &MismatchError{Place: p.Image, Why: err.Error(), Hint: "the kernel must be built with CONFIG_KALLSYMS_ALL"}
	}
	var missing []string
	for name, e := range exports {
		if e.Owner == "vmlinux" && len(symbols.Lookup(name)) == 0 {
			missing = append(missing, name)
		}
	}
	if len(missing) > 0 {
		slices.Sort(missing)
		return nil, &MismatchError{Place: p.Symvers, Why: fmt.Sprintf("vmlinux export %s is missing from the image %s (missing symbols: %d)", missing[0], p.Image, len(missing)),
			Hint: "pass the Module.symvers from the same build as the image with --symvers"}
	}
	return exports, nil
}

// checkModules reads every module: all must be of this kernel, and agree with
// its exports' CRCs. Of what is wrong, the first by path is named.
func (c *checked) checkModules(ctx context.Context, p Parts, config map[string]string, exports kernel.Symvers) error {
	paths, err := moduleFiles(p.Modules)
	if err != nil {
		return err
	}
	var mu sync.Mutex
	var wrong []*MismatchError
	unlisted := map[string][]string{} // imports that Module.symvers lacks, by the module's path
	late := map[string]bool{}         // exports of modules built after Module.symvers, such as Ubuntu's ZFS
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(runtime.NumCPU())
	for _, path := range paths {
		group.Go(func() error {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			m, imports, err := c.checkModule(path, config, exports, p)
			mu.Lock()
			defer mu.Unlock()
			if e, ok := errors.AsType[*MismatchError](err); ok {
				wrong = append(wrong, e)
				return nil
			} else if err != nil {
				return err
			}
			unlisted[path] = imports
			for _, name := range m.Exports {
				late[name] = late[name] || !m.InTree
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	for path, names := range unlisted {
		if i := slices.IndexFunc(names, func(name string) bool { return !late[name] }); i >= 0 {
			wrong = append(wrong, &MismatchError{Place: path, Why: fmt.Sprintf("the module uses %s, which is not listed in %s", names[i], p.Symvers),
				Hint: "pass the Module.symvers from the same build as the modules with --symvers"})
		}
	}
	if len(wrong) == 0 {
		return nil
	}
	first := slices.MinFunc(wrong, func(a, b *MismatchError) int { return strings.Compare(a.Place, b.Place) })
	if len(wrong) > 1 {
		first.Why += fmt.Sprintf("; %d of %d modules do not match", len(wrong), len(paths))
	}
	return first
}

// moduleFiles lists the modules below a folder; none is a *PartError.
func moduleFiles(dir string) (paths []string, err error) {
	err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && isModule(d.Name()) {
			paths = append(paths, path)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("list modules: %w", err)
	}
	if len(paths) == 0 {
		return nil, &PartError{Part: "modules", Folders: []string{dir}}
	}
	return paths, nil
}

// magicFlags of a vermagic that follow from the configuration (include/linux/vermagic.h).
var magicFlags = map[string]string{"SMP": "CONFIG_SMP", "mod_unload": "CONFIG_MODULE_UNLOAD", "modversions": "CONFIG_MODVERSIONS", "preempt_rt": "CONFIG_PREEMPT_RT"}

// checkModule returns a module that fits the kernel, and those of its imports that exports does not list.
func (c *checked) checkModule(path string, config map[string]string, exports kernel.Symvers, p Parts) (m *kernel.Module, unlisted []string, err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, nil, fmt.Errorf("read module: %w", err)
	}
	defer f.Close()
	m, err = kernel.ParseModule(f)
	if err != nil {
		return nil, nil, &MismatchError{Place: path, Why: err.Error(), Hint: "the file is damaged; extract it from the kernel package again"}
	}
	release, _, _ := strings.Cut(m.Vermagic, " ")
	if release != c.id.Release {
		return nil, nil, &MismatchError{Place: path, Why: fmt.Sprintf("the module is for kernel %s (vermagic %q), but the image %s is %s", release, m.Vermagic, p.Image, c.id.Release),
			Hint: "pass the modules that were built with the image, such as --modules /lib/modules/" + c.id.Release + "/kernel"}
	}
	for _, flag := range slices.Sorted(maps.Keys(magicFlags)) {
		option := magicFlags[flag]
		if slices.Contains(strings.Fields(m.Vermagic), flag) != (config[option] == "y") {
			return nil, nil, &MismatchError{Place: path, Why: fmt.Sprintf("the module's vermagic %q does not match %s, where %s is %s", m.Vermagic, p.Config, option, orUnset(config[option])),
				Hint: "pass the configuration that the image and its modules were built with"}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(m.Versions)) {
		crc := m.Versions[name]
		e, known := exports[name]
		if known && e.CRC != crc {
			return nil, nil, &MismatchError{Place: path, Why: fmt.Sprintf("the module expects %s with CRC 0x%08x, but %s has 0x%08x", name, crc, p.Symvers, e.CRC),
				Hint: "pass the Module.symvers from the same build as the modules with --symvers"}
		}
		if !known && name != "module_layout" {
			unlisted = append(unlisted, name)
		}
	}
	return m, unlisted, nil
}
