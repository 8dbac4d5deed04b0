package mend

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/builder/build"
	"github.com/afloat-project/afloat/internal/builder/patch"
	"github.com/afloat-project/afloat/internal/model/cve"
)

// ReadAdapted reads the backports in dir, which are named CVE-YEAR-NUMBER.patch. It returns none if dir is "".
func ReadAdapted(dir string) (map[cve.ID]build.Input, error) {
	if dir == "" {
		return nil, nil
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("read backports: %w", err)
	}
	out := map[cve.ID]build.Input{}
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), "CVE-") || filepath.Ext(e.Name()) != ".patch" {
			continue
		}
		file := filepath.Join(dir, e.Name())
		id, err := cve.ParseID(strings.TrimSuffix(filepath.Base(file), ".patch"))
		if err != nil {
			return nil, fmt.Errorf("read backport %s: %w", file, err)
		}
		text, err := input.Bytes(file, patch.MaxSize)
		if err != nil {
			return nil, fmt.Errorf("read backport: %w", err)
		}
		out[id] = build.Input{Name: filepath.Base(file), Text: text}
	}
	return out, nil
}

var seriesPattern = lazy.Regexp(`^\d+\.\d+`)

// AdaptedFor returns the backports for a kernel: those in dir, overridden by those in the
// subdirectories for its series and its release. It returns none if dir is "".
func AdaptedFor(dir, release string, read func(dir string) (map[cve.ID]build.Input, error)) (map[cve.ID]build.Input, error) {
	all := map[cve.ID]build.Input{}
	if dir == "" {
		return all, nil
	}
	for _, sub := range []string{"", seriesPattern().FindString(release), release} {
		if _, err := os.Stat(filepath.Join(dir, sub)); sub != "" && os.IsNotExist(err) {
			continue
		}
		found, err := read(filepath.Join(dir, sub))
		if err != nil {
			return nil, fmt.Errorf("read the adapted directory: %w", err)
		}
		for id, in := range found {
			in.Name = filepath.Join(sub, in.Name)
			all[id] = in
		}
	}
	return all, nil
}
