package mend

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/afloat-project/afloat/internal/base/input"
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
