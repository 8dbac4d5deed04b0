package boot

import (
	"os"
	"path/filepath"
	"strings"
)

// Newest is the newest kernel that is installed and of the running one's flavour, "" if
// that is the one which runs.
func Newest(root, running string) (release string, err error) {
	images, err := filepath.Glob(filepath.Join(root, "boot", "vmlinuz-*"))
	if err != nil {
		return "", err
	}
	newest := running
	for _, image := range images {
		release := strings.TrimPrefix(filepath.Base(image), "vmlinuz-")
		if _, err := os.Stat(filepath.Join(root, "lib/modules", release)); err != nil {
			continue // what a removed package has left, or a rescue image
		}
		if flavour(release) == flavour(running) && later(release, newest) {
			newest = release
		}
	}
	if newest == running {
		return "", nil
	}
	return newest, nil
}
