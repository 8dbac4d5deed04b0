// Package durable writes files that outlast a power cut.
package durable

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// Write replaces a file so that after a power cut it is either the old one or the new
// one, whole.
func Write(path string, data []byte, mode fs.FileMode) error {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return fmt.Errorf("write %s: not a regular file", path) // a device would be one from then on
	}
	f, err := os.CreateTemp(filepath.Dir(path), ".new-*")
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	err = errors.Join(err, f.Chmod(mode), f.Sync(), f.Close())
	if err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("write %s: %w", path, err), os.Remove(f.Name()))
	}
	return SyncDir(filepath.Dir(path))
}

// WriteJSON is Write for a value, encoded as JSON with a final line break. An empty indent gives one line.
func WriteJSON[T any](path string, value T, indent string, mode fs.FileMode) error {
	var data bytes.Buffer
	enc := json.NewEncoder(&data)
	enc.SetIndent("", indent)
	if err := enc.Encode(value); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return Write(path, data.Bytes(), mode)
}

// WriteIn is Write for a file directly in dir. It goes through name+".tmp", so crashes leave
// at most one stray file, and writers of the same name must take turns.
func WriteIn(dir *os.Root, name string, data []byte, mode fs.FileMode) error {
	f, err := dir.OpenFile(name+".tmp", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, mode)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = dir.Rename(name+".tmp", name)
	}
	if err != nil {
		return err
	}
	return syncDir(dir.Open("."))
}

// SyncDir makes durable which files a folder has.
func SyncDir(path string) error {
	return syncDir(os.OpenFile(path, os.O_RDONLY|syscall.O_DIRECTORY, 0))
}

func syncDir(d *os.File, err error) error {
	if err == nil {
		err = errors.Join(d.Sync(), d.Close())
	}
	if err != nil {
		return fmt.Errorf("sync directory: %w", err)
	}
	return nil
}
