package settings

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/base/syntax"
	"github.com/afloat-project/afloat/internal/model/standalone"
)

const importedHead = `# Settings that afloat took over from this host's previous updater. You may edit them.
# agent.yaml overrides each key of standalone, and adds to exclude-packages and only-packages.
`

// ImportedPath returns the file with the settings of the updater that afloat has replaced. They are not
// in agent.yaml, because configuration management that replaces that file would drop the exclusions.
func (s *Settings) ImportedPath() string { return filepath.Join(filepath.Dir(s.path), "takeover.yaml") }

// importable returns the readers of the keys that both files may have.
func (s *Settings) importable() map[string]reader {
	return map[string]reader{
		"standalone":       s.readStandalone,
		"exclude-packages": s.packagePatterns("exclude-packages", &s.Standalone.Exclude),
		"only-packages":    s.packagePatterns("only-packages", &s.Standalone.Only),
	}
}

// read applies the imported settings and then agent.yaml, and returns the first error.
func (s *Settings) read(path string) error {
	s.path, s.Standalone = path, standalone.Defaults()
	text, err := safefile.Text(s.ImportedPath(), input.MaxSettings)
	if errors.Is(err, fs.ErrNotExist) {
		return s.readOwn()
	}
	err = cmp.Or(err, s.applyImported(text))
	return cmp.Or(s.readOwn(), err)
}

func (s *Settings) applyImported(text []byte) error {
	defer s.warnOfDoubts(s.ImportedPath())
	root, err := syntax.YAML(text)
	if err == nil && root.Kind != syntax.Null {
		err = root.EachField(s.importable())
	}
	if err != nil {
		return fmt.Errorf("%s: %w", s.ImportedPath(), err)
	}
	return nil
}

// WithImported returns the settings that would apply after SaveImported.
func (s *Settings) WithImported(text []byte) (standalone.Settings, error) {
	next := New(new(string), new(string))
	next.path, next.given = s.path, s.given
	err := cmp.Or(next.applyImported(text), next.readOwn())
	return next.Standalone, err
}

// SaveImported replaces the imported settings. If the previous ones differ, it returns the path of their copy.
func (s *Settings) SaveImported(text []byte) (backup string, err error) {
	path, text := s.ImportedPath(), append([]byte(importedHead), text...)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return "", err
	}
	if old, err := safefile.Bytes(path, input.MaxSettings); err == nil && !bytes.Equal(old, text) {
		backup = path + ".old"
		if err := replace(backup, old); err != nil {
			return "", err
		}
	}
	return backup, replace(path, text)
}
