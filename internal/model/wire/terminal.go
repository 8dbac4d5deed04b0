package wire

import (
	"fmt"
	"io"
	"unicode"
	"unicode/utf8"
)

// Masked is a writer for a command's output. It writes each character that could control a
// terminal as a \uXXXX escape, so that text from hosts, files and other users stays text.
// JSON keeps its meaning, because such characters occur there only inside strings.
type Masked struct{ Raw io.Writer }

// Write implements io.Writer.
func (m Masked) Write(p []byte) (int, error) {
	out := make([]byte, 0, len(p))
	for rest := p; len(rest) > 0; {
		r, size := utf8.DecodeRune(rest)
		if r != '\n' && r != '\t' && (unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r)) {
			out = fmt.Appendf(out, `\u%04x`, r)
		} else {
			out = append(out, rest[:size]...)
		}
		rest = rest[size:]
	}
	if _, err := m.Raw.Write(out); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Unmasked returns the writer behind a Masked, for cursor movements and for bytes that must pass unchanged.
func Unmasked(w io.Writer) io.Writer {
	if m, ok := w.(Masked); ok {
		return m.Raw
	}
	return w
}
