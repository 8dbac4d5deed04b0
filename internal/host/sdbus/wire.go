package sdbus

import (
	"encoding/binary"
	"errors"
	"strings"
	"unicode/utf8"
)

// This file has the few types of the D-Bus wire format that the package needs. An update reads about two thousand
// properties, and godbus took as much processor time for them as the calls of systemctl had.

// order is that of the flag 'l', with which systemd writes on amd64 and arm64.
var order = binary.LittleEndian

// The alignments of values in bytes, from the start of a message.
const (
	alignWord   = 4
	alignStruct = 8
)

var errInvalidText = errors.New("D-Bus carries only UTF-8 without NUL")

// encoder appends values to a message's header or body.
type encoder struct {
	data []byte
	err  error
}

func (e *encoder) align(to int) {
	for len(e.data)%to != 0 {
		e.data = append(e.data, 0)
	}
}

func (e *encoder) uint32(value uint32) {
	e.align(alignWord)
	e.data = order.AppendUint32(e.data, value)
}

func (e *encoder) uint64(value uint64) {
	e.align(alignStruct)
	e.data = order.AppendUint64(e.data, value)
}

// text appends a string or an object path.
func (e *encoder) text(value string) {
	if !utf8.ValidString(value) || strings.Contains(value, "\x00") {
		e.err = errInvalidText
	}
	e.uint32(uint32(len(value)))
	e.data = append(append(e.data, value...), 0)
}

// signature appends a signature. A variant is a signature and then the value.
func (e *encoder) signature(value string) {
	e.data = append(append(append(e.data, byte(len(value))), value...), 0)
}

// array appends an array, whose elements have an alignment, and are appended by fill.
func (e *encoder) array(alignment int, fill func()) {
	e.uint32(0)
	sizeAt := len(e.data) - alignWord
	e.align(alignment)
	start := len(e.data)
	fill()
	order.PutUint32(e.data[sizeAt:], uint32(len(e.data)-start))
}

func (e *encoder) texts(values []string) {
	e.array(alignWord, func() {
		for _, value := range values {
			e.text(value)
		}
	})
}

var errMalformed = errors.New("systemd has sent a malformed message")

// decoder reads values from a message's header or body. After an error, all values are zero.
type decoder struct {
	data []byte
	at   int
	err  error
}

// take returns the next n bytes after some padding.
func (d *decoder) take(alignment, n int) []byte {
	start := (d.at + alignment - 1) / alignment * alignment
	if d.err != nil || start+n > len(d.data) {
		d.err = errMalformed
		return make([]byte, alignStruct)
	}
	d.at = start + n
	return d.data[start:d.at]
}

func (d *decoder) align(to int)   { d.take(to, 0) }
func (d *decoder) byte() byte     { return d.take(1, 1)[0] }
func (d *decoder) uint32() uint32 { return order.Uint32(d.take(alignWord, alignWord)) }
func (d *decoder) uint64() uint64 { return order.Uint64(d.take(alignStruct, alignStruct)) }

// terminated returns n bytes that a NUL follows.
func (d *decoder) terminated(n int) string {
	text := d.take(1, n+1)
	if d.err != nil {
		return ""
	}
	return string(text[:n])
}

func (d *decoder) text() string      { return d.terminated(int(d.uint32())) }
func (d *decoder) signature() string { return d.terminated(int(d.byte())) }

// array calls read for each element of an array. The elements have an alignment.
func (d *decoder) array(alignment int, read func()) {
	size := int(d.uint32())
	d.align(alignment)
	for end := d.at + size; d.at < end && d.err == nil; {
		d.align(alignment)
		read()
	}
}

func (d *decoder) texts() (values []string) {
	d.array(alignWord, func() { values = append(values, d.text()) })
	return values
}
