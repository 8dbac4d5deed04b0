package pkgmgr

import (
	"cmp"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
)

// usualPlace matches the paths that Needs covers without looking at a package's files.
var usualPlace = lazy.Regexp(`^/(usr/(s?bin|lib\w*|share|include|src)|s?bin|lib\w*|etc|boot)(/|$)`)

const maxFileList = 64 << 20 // bytes

// needsElsewhere returns the space that the updates of dpkg's packages take on other file systems than that of /usr, such as /opt.
// dpkg unpacks one package at a time beside its old files, so those tell the size. rpm checks each file system itself.
func (o Options) needsElsewhere(t Transaction) (needs []Need) {
	usr, _ := diskOf(o.Path("usr")) // CheckSpace reports the error
	largest, growth := map[uint64]Need{}, map[uint64]int64{}
	for _, c := range t.Changes {
		for device, need := range o.filesElsewhere(c, usr.device) {
			if growth[device] += c.Space; need.Bytes >= largest[device].Bytes {
				largest[device] = need
			}
		}
	}
	for _, device := range slices.Sorted(maps.Keys(largest)) {
		needs = append(needs, Need{largest[device].Dir, largest[device].Bytes + growth[device]})
	}
	return needs
}

// filesElsewhere returns the size of a package's installed files on each device but one.
func (o Options) filesElsewhere(c Change, except uint64) map[uint64]Need {
	list, err := safefile.Bytes(o.Path("var/lib/dpkg/info/"+c.Name+":"+c.Arch+".list"), maxFileList)
	if err != nil {
		list, _ = safefile.Bytes(o.Path("var/lib/dpkg/info/"+c.Name+".list"), maxFileList) // a new package has none
	}
	byDevice := map[uint64]Need{}
	for line := range strings.Lines(string(list)) {
		if usualPlace().MatchString(strings.TrimSuffix(line, "\n")) {
			continue
		}
		path := o.Path(strings.TrimSuffix(line, "\n"))
		var st unix.Stat_t
		if unix.Lstat(path, &st) == nil && st.Mode&unix.S_IFMT == unix.S_IFREG && st.Dev != except {
			byDevice[st.Dev] = Need{cmp.Or(byDevice[st.Dev].Dir, filepath.Dir(path)), byDevice[st.Dev].Bytes + st.Size}
		}
	}
	return byDevice
}
