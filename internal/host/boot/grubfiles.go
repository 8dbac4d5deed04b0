package boot

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
)

var errNoGRUB = errors.New("the host does not boot with GRUB")

// maxFile bounds the boot loader's text files.
const maxFile = 4 << 20

func readFile(path string) (string, error) {
	f, err := safefile.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxFile+1))
	if len(text) > maxFile {
		return "", fmt.Errorf("%s is larger than %d MiB", path, maxFile>>20)
	}
	return string(text), err
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// distinct returns the paths that exist, without those that are another name of an earlier one.
func distinct(paths ...string) (found []string) {
	var seen []fs.FileInfo
	for _, path := range paths {
		info, err := os.Stat(path)
		if err == nil && !slices.ContainsFunc(seen, func(s fs.FileInfo) bool { return os.SameFile(s, info) }) {
			found, seen = append(found, path), append(seen, info)
		}
	}
	return found
}

// mountPoints returns the directories where a boot loader's partitions may be mounted.
func mountPoints(root string) []string {
	return distinct(filepath.Join(root, "boot"), filepath.Join(root, "boot/efi"), filepath.Join(root, "efi"))
}

func (g GRUB) efi() bool { return exists(filepath.Join(g.Root, "sys/firmware/efi")) }

// dir returns the directory with the menu that GRUB reads. Images that boot both by BIOS and by UEFI
// have two menus, and only the firmware decides which one counts.
func (g GRUB) dir() (string, error) {
	if loader := efiText(g.Root, "LoaderInfo-"+vendor); loader != "" && !strings.Contains(strings.ToUpper(loader), "GRUB") {
		return "", fmt.Errorf("%w or systemd-boot: its boot loader is %q", errNoGRUB, loader)
	}
	dirs, err := withMenu(distinct(filepath.Join(g.Root, "boot/grub"), filepath.Join(g.Root, "boot/grub2")))
	if err != nil {
		return "", err
	}
	if len(dirs) == 2 && g.hasTool("grub-editenv") != g.hasTool("grub2-editenv") { // one was left by another distribution
		dirs = slices.DeleteFunc(dirs, func(dir string) bool { return !g.hasTool(filepath.Base(dir) + "-editenv") })
	}
	if g.efi() || len(dirs) == 0 {
		loaders := g.efiDirs()
		menus, err := withMenu(loaders)
		if err != nil {
			return "", err
		}
		if len(menus) > 0 && len(menus) < len(loaders) { // the others hand over to /boot
			menus = append(menus, dirs...)
		}
		if len(menus) > 0 {
			dirs = menus
		}
	}
	switch {
	case len(dirs) == 1:
		return dirs[0], nil
	case len(dirs) > 1:
		return "", fmt.Errorf("cannot determine which GRUB menu the host uses: found a grub.cfg in each of %s; remove the unused ones", strings.Join(dirs, ", "))
	case efiText(g.Root, "StubInfo-"+vendor) != "":
		return "", fmt.Errorf("%w or systemd-boot: the firmware starts a unified kernel image, which afloat cannot select", errNoGRUB)
	}
	return "", fmt.Errorf("%w: no grub.cfg found in /boot/grub, /boot/grub2 or on a mounted EFI system partition", errNoGRUB)
}

var (
	handsOver = lazy.Regexp(`(?m)^\s*(configfile|source|normal)\b`)
	hasMenu   = lazy.Regexp(`(?m)^\s*(menuentry|submenu|blscfg|### BEGIN)\b`)
)

// withMenu returns the directories whose grub.cfg is a menu, and not a stub that loads another file.
func withMenu(dirs []string) (found []string, err error) {
	for _, dir := range dirs {
		text, err := readFile(filepath.Join(dir, "grub.cfg"))
		switch {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return nil, fmt.Errorf("read boot loader: %w", err)
		case hasMenu().MatchString(text) || !handsOver().MatchString(text):
			found = append(found, dir)
		}
	}
	return found, nil
}

// efiDirs returns the directories on the EFI system partition from which GRUB may have been started.
func (g GRUB) efiDirs() []string {
	var dirs []string
	for _, esp := range mountPoints(g.Root) {
		more, _ := filepath.Glob(filepath.Join(esp, "EFI/*")) // the pattern is valid
		dirs = append(dirs, more...)
	}
	dirs, started := distinct(dirs...), g.bootOption()
	hasConfig := func(dir string) bool { return exists(filepath.Join(dir, "grub.cfg")) }
	for _, dir := range dirs {
		programs, _ := filepath.Glob(filepath.Join(dir, "grub*.efi"))
		if strings.Contains(started, `\efi\`+strings.ToLower(filepath.Base(dir))+`\`) && (hasConfig(dir) || len(programs) > 0) {
			return []string{dir}
		}
	}
	dirs = slices.DeleteFunc(dirs, func(dir string) bool { return !hasConfig(dir) })
	for _, dir := range dirs { // RHEL and its relatives link to their own
		if link := filepath.Join(g.Root, "etc/grub2-efi.cfg"); exists(link) && len(distinct(link, filepath.Join(dir, "grub.cfg"))) == 1 {
			return []string{dir}
		}
	}
	if len(dirs) > 1 { // EFI/BOOT is only the firmware's fallback
		return slices.DeleteFunc(dirs, func(dir string) bool { return strings.EqualFold(filepath.Base(dir), "boot") })
	}
	return dirs
}

// bootOption returns the firmware's boot option of this boot, with its UTF-16 text readable and in lower case.
func (g GRUB) bootOption() string {
	const global = "-8be4df61-93ca-11d2-aa0d-00e098032b8c"
	current, _ := readFile(filepath.Join(g.Root, efivars, "BootCurrent"+global))
	if len(current) != 6 { // four bytes of attributes, and a 16-bit number
		return ""
	}
	option, _ := readFile(filepath.Join(g.Root, efivars, fmt.Sprintf("Boot%02X%02X%s", current[5], current[4], global)))
	return strings.ToLower(strings.ReplaceAll(option, "\x00", ""))
}

func (g GRUB) hasTool(name string) bool { return exists(filepath.Join(g.Root, "usr/bin", name)) }

// editenv returns the name of the program that edits grubenv, which differs between distributions.
func (g GRUB) editenv(dir string) string {
	if filepath.Base(dir) == "grub" || g.hasTool("grub-editenv") && !g.hasTool("grub2-editenv") {
		return "grub-editenv"
	}
	return "grub2-editenv"
}
