package probe

import (
	"os"
	"strings"

	"github.com/afloat-project/afloat/internal/base/safefile"
)

// local are file systems of the host's own disks. Those of servers are left out: when one of them is
// down, no live patch is at fault. Overlays are made of the others, and come and go with containers.
const local = " ext2 ext3 ext4 xfs btrfs f2fs bcachefs zfs tmpfs "

// writable is one folder to write to for each kind of file system that is mounted, the one
// with the shortest path.
func writable() map[string]string {
	text, err := safefile.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return nil
	}
	return mounted(string(text))
}

// mounted reads lines such as "22 1 253:0 / /srv rw,relatime shared:1 - ext4 /dev/vda1 rw".
func mounted(text string) map[string]string {
	dirs := map[string]string{}
	for line := range strings.Lines(text) {
		left, right, ok := strings.Cut(line, " - ")
		f, of := strings.Fields(left), strings.Fields(right)
		if !ok || len(f) < 6 || len(of) < 3 {
			continue
		}
		dir, kind := unescaped.Replace(f[4]), of[0]
		reads := strings.HasPrefix(f[5], "ro") || strings.HasPrefix(of[2], "ro")
		if have := dirs[kind]; reads || !strings.Contains(local, " "+kind+" ") || have != "" && len(have) <= len(dir) {
			continue
		}
		if info, err := os.Stat(dir); err != nil || !info.IsDir() {
			continue
		}
		dirs[kind] = dir
	}
	return dirs
}

// unescaped undoes what the kernel writes for characters that would end a word.
var unescaped = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)
