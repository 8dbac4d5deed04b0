package disk

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/afloat-project/afloat/internal/base/safefile"
)

// CopyJournal replaces the journal in the directory to with the one in from.
func CopyJournal(from, to string) error {
	data, err := safefile.ReadFile(filepath.Join(from, journalFile))
	if err == nil {
		err = safefile.Replace(filepath.Join(to, journalFile), data, 0o600)
	}
	if err != nil {
		return fmt.Errorf("copy journal: %w", err)
	}
	return nil
}

// RemoveJournal deletes a copy of the journal.
func RemoveJournal(dir string) error { return os.RemoveAll(filepath.Join(dir, journalFile)) }
