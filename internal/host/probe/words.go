package probe

import (
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/afloat-project/afloat/internal/base/safefile"
)

// maxConfig is how large a file may be that configures something.
const maxConfig = 1 << 20

// eachWord hands over the words of the files at some paths and below: all that stands
// between characters that are no part of one. A file that cannot be read has none.
func (h *Host) eachWord(paths []string, part func(rune) bool, each func(word string)) {
	for _, path := range paths {
		_ = filepath.WalkDir(filepath.Join(h.Root, path), func(path string, d fs.DirEntry, err error) error {
			if err != nil || !d.Type().IsRegular() || path == filepath.Join(h.Root, "etc/hosts") { // which only gives names to addresses
				return nil
			}
			if info, err := d.Info(); err != nil || info.Size() > maxConfig {
				return nil
			}
			text, err := safefile.ReadFile(path)
			if err != nil {
				return nil
			}
			for word := range strings.FieldsFuncSeq(string(text), func(c rune) bool { return !part(c) }) {
				each(word)
			}
			return nil
		})
	}
}
