package boot

import (
	"cmp"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// Type 1 entries of the Boot Loader Specification: one file for each kernel. systemd-boot
// reads them, and so does the GRUB of Fedora, RHEL and their like.

// tries is in the names of entries whose boots are counted: how many are left, and how many there were.
var tries = lazy.Regexp(`\+([0-9]+)(-[0-9]+)?$`)

// readEntries reads the entries on a partition, unsorted. Those that boot no known kernel are
// included, because one of them may be the default.
func readEntries(partition string, vars map[string]string) ([]entry, error) {
	files, err := filepath.Glob(filepath.Join(partition, "loader/entries/[^.]*.conf"))
	if err != nil {
		return nil, fmt.Errorf("read boot entries: %w", err)
	}
	var all []entry
	for _, file := range files {
		text, err := readFile(file)
		if err != nil {
			return nil, fmt.Errorf("read boot entry: %w", err)
		}
		e := readEntry(strings.TrimSuffix(filepath.Base(file), ".conf"), text, vars)
		e.partition = partition
		all = append(all, e)
	}
	return all, nil
}

// grubOrder is the order of blscfg. It reads the file name as an RPM's NAME-VERSION-RELEASE, the
// highest first, so the machine id counts before the kernel's version.
func grubOrder(a, b entry) int {
	split := func(id string) (nvr [3]string) {
		parts := strings.Split(id, "-")
		n := max(1, len(parts)-2)
		copy(nvr[:], append([]string{strings.Join(parts[:n], ".")}, parts[n:]...))
		return nvr
	}
	x, y := split(a.path), split(b.path)
	return cmp.Or(packages.RPM.Compare(y[0], x[0]), packages.RPM.Compare(y[1], x[1]), packages.RPM.Compare(y[2], x[2]))
}

// systemdOrder is the order of the Boot Loader Specification, which systemd-boot follows since version 251.
func systemdOrder(a, b entry) int {
	last := func(x, y bool) int {
		rank := map[bool]int{true: 1}
		return rank[x] - rank[y]
	}
	order := cmp.Or(last(a.spent, b.spent), last(a.sortKey == "", b.sortKey == ""))
	if order == 0 && a.sortKey != "" {
		order = cmp.Or(strings.Compare(a.sortKey, b.sortKey), strings.Compare(a.machineID, b.machineID), compareUAPI(b.version, a.version))
	}
	return cmp.Or(order, fileOrder(a, b))
}

// fileOrder is the order of entries without a sort-key, and of all entries before version 251.
func fileOrder(a, b entry) int {
	return compareUAPI(strings.ToLower(b.path)+".conf", strings.ToLower(a.path)+".conf")
}

// ownFirst moves this installation's entries to the front. A cloned or shared partition can have
// the same release under another machine id, with another root file system.
func ownFirst(root string, all []entry) []entry {
	id, _ := readFile(filepath.Join(root, "etc/machine-id")) // without one, no entry is preferred
	id = strings.TrimSpace(id)
	var own, others []entry
	for _, e := range all {
		if id != "" && (e.machineID == id || strings.HasPrefix(e.path, id)) {
			own = append(own, e)
		} else {
			others = append(others, e)
		}
	}
	return append(own, others...)
}

// readEntry reads one entry. A word of its options that begins with $ is a variable of GRUB's.
func readEntry(name, text string, vars map[string]string) entry {
	e := entry{path: tries().ReplaceAllString(name, "")}
	if left := tries().FindStringSubmatch(name); left != nil && strings.Trim(left[1], "0") == "" {
		e.spent = true
	}
	free := false
	for line := range strings.Lines(text) {
		key, value, _ := strings.Cut(strings.TrimSpace(strings.ReplaceAll(line, "\t", " ")), " ")
		value = strings.TrimSpace(value)
		switch key {
		case "title":
			e.title = value
		case "version":
			e.release, e.version = value, value
		case "sort-key":
			e.sortKey = value
		case "machine-id":
			e.machineID = value
		case "grub_users":
			e.locked = os.Expand(value, func(name string) string { return vars[name] }) != ""
		case "grub_arg":
			free = free || strings.Contains(value, "--unrestricted")
		case "linux", "initrd":
			file, _, _ := strings.Cut(value, " ") // GRUB's may have a variable after it
			if key == "linux" {
				e.files = slices.Insert(e.files, 0, file)
				e.loads.kernel = value
			} else {
				e.files = append(e.files, file)
				e.loads.initrds = append(e.loads.initrds, strings.Fields(os.Expand(value, func(name string) string { return vars[name] }))...)
			}
		case "devicetree", "devicetree-overlay", "efi", "uki":
			e.loads.doubt = "it has the key " + key
		case "options":
			for word := range strings.FieldsSeq(value) {
				if v, ok := strings.CutPrefix(word, "$"); ok {
					e.args = append(e.args, strings.Fields(vars[strings.Trim(v, "{}")])...)
				} else {
					e.args = append(e.args, word)
				}
			}
		}
	}
	// The version may be left out, and RHEL appends "-debug" to it for a debug kernel.
	if len(e.files) > 0 && (e.release == "" || e.release == releaseOf(e.files[0])+"-debug") {
		e.release = releaseOf(e.files[0])
	}
	if vars["early_initrd"] != "" || vars["devicetree"] != "" {
		e.loads.doubt = "GRUB adds an early initrd or a device tree to it"
	}
	e.locked = e.locked && !free
	return e
}

// releaseOf is that of a kernel by its file: /vmlinuz-6.1.0-55-amd64, or /ID/6.1.0-55-amd64/linux.
func releaseOf(file string) string {
	_, named, _ := strings.Cut(path.Base(file), "-")
	for _, release := range []string{named, path.Base(path.Dir(file))} {
		if release != "" && release[0] >= '0' && release[0] <= '9' && strings.Contains(release, ".") {
			return release
		}
	}
	return "" // such as vmlinuz-linux, which may be any
}
