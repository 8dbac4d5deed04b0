package safefile

import (
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/afloat-project/afloat/internal/base/durable"
	"github.com/afloat-project/afloat/internal/base/filelock"
)

// WriteFile is os.WriteFile under the package's rules.
func WriteFile(path string, data []byte, perm fs.FileMode) error {
	f, err := OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, perm)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return errors.Join(err, f.Close())
}

// CreateTemp creates a private file in dir, with a random name after a prefix.
func CreateTemp(dir, prefix string) (*os.File, error) {
	return OpenFile(filepath.Join(dir, prefix+rand.Text()), os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
}

// Replace is durable.Write under the package's rules.
func Replace(path string, data []byte, perm fs.FileMode) error {
	return inPinnedDir(path, func(pinned string) error { return durable.Write(pinned, data, perm) })
}

// ReplaceJSON is durable.WriteJSON under the package's rules.
func ReplaceJSON[T any](path string, value T, indent string, perm fs.FileMode) error {
	return inPinnedDir(path, func(pinned string) error { return durable.WriteJSON(pinned, value, indent, perm) })
}

// Remove is os.Remove under the package's rules.
func Remove(path string) error { return inPinnedDir(path, os.Remove) }

func inPinnedDir(path string, use func(pinned string) error) error {
	dir, name := filepath.Split(path)
	if name == "" {
		return &fs.PathError{Op: "write", Path: path, Err: fs.ErrNotExist}
	}
	return Pinned(filepath.Clean(dir), func(pinned string) error { return use(filepath.Join(pinned, name)) })
}

// Lock is filelock.Open under the package's rules. A new file is private, because any user who
// can read it can hold the lock.
func Lock(ctx context.Context, path string) (*os.File, error) {
	f, err := OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	return f, filelock.Lock(ctx, f)
}
