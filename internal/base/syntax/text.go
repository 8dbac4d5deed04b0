// Package syntax reads the text, YAML and JSON that users write. Every such file goes through
// it, so all of them accept the same encodings, have the same limits and report errors alike.
// Package input reads the bytes.
package syntax

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// Position is a place in a file. Lines and columns count from 1; 0 means unknown.
type Position struct{ Line, Column int }

// Error describes what is wrong with a file, and where.
type Error struct {
	Position
	Msg string
}

func (e *Error) Error() string {
	if e.Line == 0 {
		return e.Msg
	}
	return fmt.Sprintf("line %d, column %d: %s", e.Line, e.Column, e.Msg)
}

// Errorf returns an *Error at p.
func (p Position) Errorf(format string, args ...any) error {
	return &Error{Position: p, Msg: fmt.Sprintf(format, args...)}
}

// Text returns data as UTF-8 without a byte order mark and with LF line endings. It decodes
// UTF-16 of either byte order. Bytes that are not valid UTF-8 are kept, because they may be in
// a comment.
func Text(data []byte) ([]byte, error) {
	if bytes.HasPrefix(data, []byte("\xff\xfe\x00\x00")) || bytes.HasPrefix(data, []byte("\x00\x00\xfe\xff")) {
		return nil, &Error{Msg: "is encoded as UTF-32: save it as UTF-8"}
	}
	if order := utf16Order(data); order != nil {
		var ok bool
		if data, ok = fromUTF16(data, order); !ok {
			return nil, &Error{Msg: "starts as UTF-16 but is truncated or mixed with another encoding: save it as UTF-8"}
		}
	}
	data = bytes.TrimLeft(data, "\ufeff")
	data = bytes.ReplaceAll(data, []byte("\r\n"), []byte("\n"))
	data = bytes.ReplaceAll(data, []byte("\r"), []byte("\n"))
	// Concatenating files leaves their marks at the start of lines.
	return bytes.ReplaceAll(data, []byte("\n\ufeff"), []byte("\n")), nil
}

// Pasted returns a token that was passed as "$(cat FILE)" without surrounding white space and
// without the file's byte order mark. The shell has dropped the zero bytes of UTF-16.
func Pasted(s string) string {
	for _, mark := range []string{"\ufeff", "\xff\xfe", "\xfe\xff"} {
		s = strings.TrimPrefix(s, mark)
	}
	return strings.TrimSpace(s)
}

// utf16Order returns the byte order of UTF-16 text, or nil for other data. Without a byte order
// mark, the zero byte of a leading ASCII character identifies it, as in YAML 1.2, section 5.2.
func utf16Order(data []byte) binary.ByteOrder {
	switch {
	case len(data) < 2:
		return nil
	case data[0] == 0xff && data[1] == 0xfe, data[0] != 0 && data[1] == 0:
		return binary.LittleEndian
	case data[0] == 0xfe && data[1] == 0xff, data[0] == 0 && data[1] != 0:
		return binary.BigEndian
	}
	return nil
}

func fromUTF16(data []byte, order binary.ByteOrder) (text []byte, ok bool) {
	for ; len(data) >= 2; data = data[2:] {
		r := rune(order.Uint16(data))
		if utf16.IsSurrogate(r) {
			if data = data[2:]; len(data) < 2 {
				return nil, false
			}
			if r = utf16.DecodeRune(r, rune(order.Uint16(data))); r == utf8.RuneError {
				return nil, false
			}
		}
		text = utf8.AppendRune(text, r)
	}
	return text, len(data) == 0
}

// positionOf returns the position of a byte offset.
func positionOf(text []byte, offset int) Position {
	before := text[:max(0, min(offset, len(text)))]
	line := before[bytes.LastIndexByte(before, '\n')+1:]
	return Position{Line: bytes.Count(before, []byte("\n")) + 1, Column: utf8.RuneCount(line) + 1}
}
