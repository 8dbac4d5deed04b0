package hints

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestGenerate(t *testing.T) {
	_, err := change(context.Background(), fixtureDir, func(l *Ledger) error {
		*l = filled[Ledger]()
		return nil
	})
	if err = errors.Join(err, os.Remove(filepath.Join(fixtureDir, lockFile))); err != nil {
		t.Fatal(err)
	}
}
