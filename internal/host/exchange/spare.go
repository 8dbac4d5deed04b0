package exchange

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/safefile"
)

// spares refuses devices that this program itself needs: if it died while their I/O
// waits, nothing could start to end that.
func (h *Host) spares(devices []device) error {
	needed, err := h.needed()
	if err != nil {
		return err
	}
	for _, d := range devices {
		if what := needed[number(d.Dev)]; what != "" {
			return fmt.Errorf("device %s holds %s, which the agent needs to recover from an interrupted swap; reboot the host instead", d.Name, what)
		}
	}
	return nil
}

func number(dev uint64) string { return fmt.Sprintf("%d:%d", unix.Major(dev), unix.Minor(dev)) }

// needed maps the numbers of devices to what is on them.
func (h *Host) needed() (map[string]string, error) {
	found := map[string]string{}
	mounts, err := h.mounts()
	if err != nil {
		return nil, err
	}
	paths := append([]string{"/", "/usr"}, h.Needs...)
	swaps, err := safefile.ReadFile(h.path("proc/swaps"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("list swap devices: %w", err)
	}
	for line := range strings.Lines(string(swaps)) {
		file, _, _ := strings.Cut(line, " ")
		if dev, ok := blockDevice(file); ok {
			h.add(found, dev, "swap")
		} else if strings.HasPrefix(file, "/") {
			paths = append(paths, file)
		}
	}
	for _, path := range paths {
		at := path
		for mounts[at] == "" && at != "/" && at != "." {
			at = filepath.Dir(at)
		}
		h.add(found, mounts[at], path)
	}
	return found, nil
}

// mounts maps folders to the number of the device that is mounted there.
func (h *Host) mounts() (map[string]string, error) {
	f, err := safefile.Open(h.path("proc/self/mountinfo"))
	if err != nil {
		return nil, fmt.Errorf("list mounts: %w", err)
	}
	defer f.Close()
	found := map[string]string{}
	lines := bufio.NewScanner(f)
	for lines.Scan() {
		before, after, _ := strings.Cut(lines.Text(), " - ")
		fields, of := strings.Fields(before), strings.Fields(after)
		if len(fields) < 5 || len(of) < 2 {
			continue
		}
		dev := fields[2]
		if real, ok := blockDevice(of[1]); ok { // btrfs has numbers of its own
			dev = real
		}
		found[fields[4]] = dev
	}
	return found, lines.Err()
}

func blockDevice(path string) (string, bool) {
	var s unix.Stat_t
	if !strings.HasPrefix(path, "/dev/") || unix.Stat(path, &s) != nil || s.Mode&unix.S_IFMT != unix.S_IFBLK {
		return "", false
	}
	return number(s.Rdev), true
}

// add notes a device and all that it is on.
func (h *Host) add(found map[string]string, dev, what string) {
	if found[dev] != "" {
		return
	}
	found[dev] = what
	below, _ := filepath.Glob(h.path("sys/dev/block", dev, "slaves/*/dev"))
	for _, path := range below {
		if text, err := safefile.ReadFile(path); err == nil {
			h.add(found, strings.TrimSpace(string(text)), what)
		}
	}
}
