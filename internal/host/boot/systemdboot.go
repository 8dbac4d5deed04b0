package boot

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf16"

	"github.com/afloat-project/afloat/internal/base/ordering"
	"github.com/afloat-project/afloat/internal/base/safefile"
)

// SystemdBoot boots one kernel once, and others by default, by two variables in the
// machine's firmware: LoaderEntryOneShot, which it clears before it boots that, and
// LoaderEntryDefault.
type SystemdBoot struct {
	Root string // where the host's files are: "/"
	Run  Runner
}

// vendor is in the names of all variables of boot loaders.
const vendor = "4a67b082-0a4c-41cf-b6c7-440b29bb8c4f"

// variable of the firmware, "" if it cannot be read. After four bytes of attributes it is UTF-16.
func (s SystemdBoot) variable(name string) string { return efiText(s.Root, name+"-"+vendor) }

const efivars = "sys/firmware/efi/efivars"

func efiText(root, name string) string {
	data, err := safefile.ReadFile(filepath.Join(root, efivars, name))
	if err != nil || len(data) < 4 {
		return ""
	}
	var text []uint16
	for data = data[4:]; len(data) > 1; data = data[2:] {
		text = append(text, binary.LittleEndian.Uint16(data))
	}
	return strings.TrimRight(string(utf16.Decode(text)), "\x00")
}

// partitions returns the mounted partitions from which the loader reads entries: the EFI system
// partition and XBOOTLDR. Entries that GRUB left in /boot are told apart by the loader's own list.
func (s SystemdBoot) partitions() ([]string, error) {
	seen := strings.Split(strings.ToLower(s.variable("LoaderEntries")), "\x00")
	var found, confirmed []string
	for _, dir := range mountPoints(s.Root) {
		all, err := readEntries(dir, nil)
		if err != nil {
			return nil, err
		}
		if len(all) > 0 {
			found = append(found, dir)
		}
		if slices.ContainsFunc(all, func(e entry) bool { return slices.Contains(seen, strings.ToLower(e.path)+".conf") }) {
			confirmed = append(confirmed, dir)
		}
	}
	switch images := s.unified(); {
	case len(confirmed) > 0:
		return confirmed, nil
	case len(found) > 0:
		return found, nil
	case len(images) > 0:
		return nil, fmt.Errorf("the host boots only unified kernel images (EFI/Linux/%s), which afloat cannot select; "+
			"set layout=bls in /etc/kernel/install.conf and run \"kernel-install add\" for each kernel", images[0])
	}
	return nil, errors.New("the host uses systemd-boot, but loader/entries was not found in /boot, /boot/efi or /efi; mount the boot partition there")
}

// dir is the first of the partitions.
func (s SystemdBoot) dir() (string, error) {
	dirs, err := s.partitions()
	if err != nil {
		return "", err
	}
	return dirs[0], nil
}

// unified returns the file names of the unified kernel images, which the loader lists beside the entries.
func (s SystemdBoot) unified() (names []string) {
	for _, dir := range mountPoints(s.Root) {
		files, _ := filepath.Glob(filepath.Join(dir, "EFI/Linux/*.[eE][fF][iI]")) // the pattern is valid
		for _, file := range files {
			names = append(names, filepath.Base(file))
		}
	}
	return names
}

// entries returns the entries in the loader's order.
func (s SystemdBoot) entries() ([]entry, error) {
	dirs, err := s.partitions()
	if err != nil {
		return nil, err
	}
	var all []entry
	for _, dir := range dirs {
		more, err := readEntries(dir, nil)
		if err != nil {
			return nil, err
		}
		all = append(all, more...)
	}
	if !slices.ContainsFunc(all, func(e entry) bool { return e.release != "" }) {
		return nil, fmt.Errorf("no entry in %s/loader/entries names its kernel; add a line such as \"version 6.1.0-55-amd64\" to each", dirs[0])
	}
	ordering.Sort(all, systemdOrder)
	return all, nil
}

func (s SystemdBoot) entry(release string) (*entry, error) {
	all, err := s.entries()
	if err != nil {
		return nil, err
	}
	if e := (menu{entries: ownFirst(s.Root, all)}).find(release); e != nil {
		return e, nil
	}
	return nil, fmt.Errorf("systemd-boot has no entry for kernel %s; run \"kernel-install add %s /boot/vmlinuz-%s\"", release, release, release)
}

// Able says why this host cannot try a kernel once and come back by itself, nil if it can.
func (s SystemdBoot) Able() error {
	if _, err := s.entries(); err != nil {
		return err
	}
	// The firmware's value goes first. Before version 254 it stores menu-force as the largest number.
	if timeout := cmp.Or(s.variable("LoaderConfigTimeout"), s.setting("timeout")); timeout == "menu-force" || timeout == "4294967295" {
		return errors.New("systemd-boot would wait for a key at its menu (timeout menu-force); run \"bootctl set-timeout 5\"")
	}
	return nil
}

// Default is the release of the kernel that a boot takes which nobody ordered.
func (s SystemdBoot) Default() (string, error) {
	all, err := s.entries()
	if err != nil {
		return "", err
	}
	return s.selected(all, s.variable("LoaderEntryDefault"), s.setting("default")), nil
}

// selected returns the release that the loader boots for the first pattern that matches, or else that of its
// first entry. It returns "" if that may be a unified kernel image, whose place in the order is not known.
func (s SystemdBoot) selected(all []entry, patterns ...string) string {
	for _, pattern := range append(patterns, "*") {
		if pattern == "@saved" {
			pattern = s.variable("LoaderEntryLastBooted")
		}
		if strings.HasPrefix(pattern, "auto-") || slices.ContainsFunc(s.unified(), func(image string) bool {
			ok, _ := path.Match(strings.ToLower(pattern), strings.ToLower(image))
			return ok
		}) {
			return ""
		}
		if e := matching(all, pattern); e != nil {
			return e.release
		}
	}
	return ""
}

// bootsUnaided reports whether every version of the loader boots a kernel when the firmware has no default.
func (s SystemdBoot) bootsUnaided(all []entry, release string) bool {
	pattern := s.setting("default")
	return pattern != "@saved" && s.selected(all, pattern) == release &&
		s.selected(slices.SortedStableFunc(slices.Values(all), fileOrder), pattern) == release
}

// setting returns a value from loader.conf, or "". The loader reads that file from the EFI system
// partition only, which is /boot only if nothing is mounted at /efi or /boot/efi.
func (s SystemdBoot) setting(name string) (value string) {
	for _, dir := range slices.Backward(mountPoints(s.Root)) {
		text, err := readFile(filepath.Join(dir, "loader/loader.conf"))
		if err != nil {
			continue
		}
		for line := range strings.Lines(text) {
			if f := strings.Fields(line); len(f) == 2 && f[0] == name {
				value = strings.Trim(f[1], `"`)
			}
		}
		break
	}
	return value
}

// matching is the first entry whose file a pattern names, nil for none.
func matching(all []entry, pattern string) *entry {
	for i, e := range all {
		if ok, _ := path.Match(strings.ToLower(pattern), strings.ToLower(e.path+".conf")); ok {
			return &all[i]
		}
	}
	return nil
}

// Has says why a kernel cannot be started at all, nil if it can.
func (s SystemdBoot) Has(release string) error {
	_, err := s.entry(release)
	return err
}

// Check says why a kernel cannot be tried, nil if it can.
func (s SystemdBoot) Check(release string) error {
	e, err := s.entry(release)
	switch {
	case err != nil:
		return err
	case e.spent:
		return fmt.Errorf("systemd-boot has marked kernel %s as bad, because its entry has no boot attempts left; run \"kernel-install add %s /boot/vmlinuz-%s\"", release, release, release)
	case len(e.files) < 2:
		return noInitrd(release)
	}
	for _, file := range s.Files(release) {
		if size(file) == 0 {
			return fmt.Errorf("kernel %s is incomplete: %s is missing; run \"kernel-install add %s /boot/vmlinuz-%s\"", release, file, release, release)
		}
	}
	return e.returns(AsSetUp)
}

// Files are what the loader reads to start a kernel.
func (s SystemdBoot) Files(release string) []string {
	e, err := s.entry(release)
	if err != nil {
		return nil
	}
	var files []string
	for _, file := range e.files {
		files = append(files, filepath.Join(e.partition, file))
	}
	return files
}

// Once makes the next boot take one kernel, and all after it another.
func (s SystemdBoot) Once(ctx context.Context, release, otherwise string) error {
	next, err := s.entry(release)
	if err != nil {
		return err
	}
	if err := s.Pin(ctx, otherwise); err != nil {
		return err
	}
	once := next.path + ".conf"
	if release == otherwise {
		once = ""
	}
	return s.set(ctx, "set-oneshot", once)
}

// Pin makes a kernel the default. The mark of afloat moves with it, and none is made over
// a default that somebody else has set.
func (s SystemdBoot) Pin(ctx context.Context, release string) error {
	e, err := s.entry(release)
	if err != nil {
		return fmt.Errorf("no fallback kernel: %w", err)
	}
	if s.ours() {
		if err := s.mark(ctx, e.path+".conf"); err != nil {
			return err
		}
	}
	return s.set(ctx, "set-default", e.path+".conf")
}

// Keep makes a kernel the default that has proved itself, or leaves it to be that by itself.
func (s SystemdBoot) Keep(ctx context.Context, release string) error {
	all, err := s.entries()
	if err != nil {
		return err
	}
	if !s.ours() || !s.bootsUnaided(all, release) {
		return s.Pin(ctx, release)
	}
	if err := s.set(ctx, "set-default", ""); err != nil {
		return err
	}
	return s.mark(ctx, "")
}

// Unpin removes the default that afloat has set, and reports whether there was one.
func (s SystemdBoot) Unpin(ctx context.Context) (bool, error) {
	if s.variable("LoaderEntryDefault") == "" || !s.ours() {
		return false, nil
	}
	if err := s.set(ctx, "set-default", ""); err != nil {
		return false, err
	}
	return true, s.mark(ctx, "")
}

// Writable returns why Once would fail, or nil. It changes nothing.
func (s SystemdBoot) Writable(ctx context.Context, _, _ string) error {
	dir, err := s.dir()
	if err != nil {
		return err
	}
	return cmp.Or(writable(ctx, s.Run, filepath.Join(s.Root, efivars)), writable(ctx, s.Run, filepath.Join(dir, "loader")))
}

// ours says that nobody but afloat has set the firmware's default.
func (s SystemdBoot) ours() bool {
	dir, err := s.dir()
	if err != nil {
		return false
	}
	is := s.variable("LoaderEntryDefault")
	mark, _ := safefile.ReadFile(filepath.Join(dir, markFile))
	return is == "" || is == strings.TrimSpace(string(mark))
}

// markFile has the entry that afloat has made the default.
const markFile = "loader/afloat-default"

func (s SystemdBoot) mark(ctx context.Context, id string) error {
	dir, err := s.dir()
	if err == nil {
		_, err = s.Run(ctx, "sh", "-c", `printf '%s\n' "$1" >"$2" && sync "$2"`, "sh", id, filepath.Join(dir, markFile))
	}
	if err != nil {
		return fmt.Errorf("record afloat's default boot entry: %w", err)
	}
	return nil
}

func (s SystemdBoot) set(ctx context.Context, verb, id string) error {
	if _, err := s.Run(ctx, "bootctl", verb, id); err != nil {
		return fmt.Errorf("set systemd-boot's boot entry: %w", err)
	}
	return nil
}

// SetUp has every kernel give way when it panics, those that are installed later too.
func (s SystemdBoot) SetUp(context.Context) error {
	dirs, err := s.partitions()
	if err != nil {
		return err
	}
	var files []string
	for _, dir := range dirs {
		more, _ := filepath.Glob(filepath.Join(dir, "loader/entries/*.conf")) // partitions has read the same pattern
		files = append(files, more...)
	}
	line, err := s.parameters()
	if err != nil {
		return fmt.Errorf("set up systemd-boot: %w", err)
	}
	for _, file := range append(files, line) {
		if err := givesWay(file); err != nil {
			return fmt.Errorf("set up systemd-boot: %w", err)
		}
	}
	return s.Able()
}

// parameters is the file with what kernels get that are installed later. Without it they
// would get what the running one got, so it is made of that.
func (s SystemdBoot) parameters() (string, error) {
	file := filepath.Join(s.Root, "etc/kernel/cmdline")
	if size(file) > 0 {
		return file, nil
	}
	words, err := runningParameters(s.Root)
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return "", err
	}
	return file, safefile.WriteFile(file, []byte(strings.Join(words, " ")+"\n"), 0o644)
}

// givesWay adds to a kernel's parameters that it reboots after a panic, if they say nothing of that.
func givesWay(file string) error {
	text, err := safefile.ReadFile(file)
	if err != nil || strings.Contains(string(text), " panic=") {
		return err
	}
	lines := strings.Split(strings.TrimRight(string(text), "\n"), "\n")
	last := len(lines) - 1
	if strings.HasSuffix(file, ".conf") {
		lines = append(lines, "options panic=30")
	} else {
		lines[last] += " panic=30"
	}
	return safefile.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o644)
}
