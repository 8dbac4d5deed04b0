// Package input reads the files that users name, with a size limit. A regular file is measured
// before it is read; a pipe or device is read no further than the limit.
package input

import (
	"bytes"
	"fmt"
	"io"
	"os"

	"github.com/afloat-project/afloat/internal/base/syntax"
)

// Size limits in bytes, for files whose format does not define one.
const (
	MaxSecret   = 1 << 20 // keys, certificates, tokens, passwords
	MaxSettings = 1 << 20 // settings, roles, templates, scripts, lists of names
	MaxFleet    = 4 << 20
	MaxReport   = 256 << 20 // perf profiles
	MaxObject   = 1 << 30
)

// TooLargeError reports an input that exceeds its size limit.
type TooLargeError struct {
	Name  string
	Limit int64
}

func (e *TooLargeError) Error() string {
	return fmt.Sprintf("%s is too large (limit: %d bytes)", e.Name, e.Limit)
}

// Bytes returns the content of a binary file of at most limit bytes.
func Bytes(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return BytesOf(f, limit)
}

// BytesOf is Bytes for an open file.
func BytesOf(f *os.File, limit int64) ([]byte, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	var size int64
	if info.Mode().IsRegular() {
		size = info.Size()
	}
	return read(f, f.Name(), size, limit)
}

// Text returns the content of a text file of at most limit bytes, decoded by syntax.Text.
func Text(path string, limit int64) ([]byte, error) {
	data, err := Bytes(path, limit)
	if err != nil {
		return nil, err
	}
	return decode(path, data)
}

// TextFrom is Text for a stream, such as standard input. Errors refer to it by name.
func TextFrom(r io.Reader, name string, limit int64) ([]byte, error) {
	data, err := read(r, name, 0, limit)
	if err != nil {
		return nil, err
	}
	return decode(name, data)
}

// Secret returns a token or password from a file, without surrounding white space.
func Secret(path string) (string, error) {
	text, err := Text(path, MaxSecret)
	return string(bytes.TrimSpace(text)), err
}

// read enforces the limit even if the expected size is within it, because a file can grow.
func read(r io.Reader, name string, size, limit int64) ([]byte, error) {
	if size > limit {
		return nil, &TooLargeError{Name: name, Limit: limit}
	}
	buf := bytes.NewBuffer(make([]byte, 0, size+bytes.MinRead))
	n, err := buf.ReadFrom(io.LimitReader(r, limit+1))
	if err != nil {
		return nil, err
	}
	if n > limit {
		return nil, &TooLargeError{Name: name, Limit: limit}
	}
	return buf.Bytes(), nil
}

func decode(name string, data []byte) ([]byte, error) {
	text, err := syntax.Text(data)
	if err != nil {
		return nil, fmt.Errorf("%s %w", name, err)
	}
	return text, nil
}
