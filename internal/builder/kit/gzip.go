package kit

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/afloat-project/afloat/internal/base/durable"
)

// StoreGzip writes a value packed, whole or not at all. It is for what
// is derived from a kit and kept in its Cache folder: the file's name must
// change with the value's form.
func StoreGzip(file string, value any) error {
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	if err := errors.Join(gob.NewEncoder(z).Encode(value), z.Close()); err != nil {
		return err
	}
	return durable.Write(file, packed.Bytes(), 0o644) // other users may share the kit
}

// Derive returns what is made from a kit and kept in its Cache folder under a name, which must
// change with the value's form; it is made at the first call.
func Derive[T any](k *Kit, name string, make func() (T, error)) (T, error) {
	var value T
	file := filepath.Join(k.Cache(), name)
	if LoadGzip(file, &value) == nil {
		return value, nil
	}
	value, err := make()
	if err == nil {
		err = StoreGzip(file, value)
	}
	if err != nil {
		return value, fmt.Errorf("derive %s: %w", name, err)
	}
	return value, nil
}

// maxStored bounds what is read back, in bytes: a cache may be shared.
const maxStored = 1 << 30

// LoadGzip reads what StoreGzip wrote.
func LoadGzip(file string, value any) error {
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	z, err := gzip.NewReader(f)
	if err != nil {
		return err
	}
	return gob.NewDecoder(bufio.NewReader(io.LimitReader(z, maxStored))).Decode(value)
}
