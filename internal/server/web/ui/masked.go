package ui

import (
	"bytes"
	"io"

	"github.com/afloat-project/afloat/internal/model/wire"
)

// masked escapes control characters as the CLI does, so that no user's text can reorder or hide
// the text around it. It keeps carriage returns, which are line breaks in a page and in CSV.
type masked struct{ to io.Writer }

func (m masked) Write(text []byte) (int, error) {
	var out bytes.Buffer
	for i, line := range bytes.Split(text, []byte{'\r'}) {
		if i > 0 {
			out.WriteByte('\r')
		}
		_, _ = wire.Masked{Raw: &out}.Write(line) // a buffer accepts every write
	}
	if _, err := out.WriteTo(m.to); err != nil {
		return 0, err
	}
	return len(text), nil
}
