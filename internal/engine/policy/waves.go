package policy

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/syntax"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// WithWaves gives a policy that names no waves those that suit so many hosts:
// one host first, each wave three times as far as the one before, and each
// with its soak. The result is the policy as it is stored, and as people read it.
// It keeps the author's text if that is storable, and is the same policy in plain YAML if not.
func WithWaves(source []byte, selected func(fleet.Selector) int) []byte {
	return WithWavesFor(source, selected, 0)
}

// WithWavesFor is WithWaves with room in the first wave for the canaries of some peer groups.
func WithWavesFor(source []byte, selected func(fleet.Selector) int, groups int) []byte {
	d, root, err := readDocument(source)
	if err != nil {
		return source // who parses it next says what is wrong
	}
	p, err := d.newPolicy()
	if err != nil {
		return source
	}
	written, _ := syntax.Text(source) // readDocument has decoded it
	plain := root.Format()
	if d.Waves.at == nil {
		waves := defaultWaves(selected(p.Select), groups)
		written = append(bytes.TrimRight(written, "\n"), "\n"+waves...)
		plain = append(plain, waves...)
		if p, err = Parse(plain); err != nil {
			return plain
		}
	}
	if storable(written, p) {
		return written
	}
	return plain
}

func defaultWaves(hosts, groups int) string {
	var b strings.Builder
	fmt.Fprintf(&b, "# default waves for %s\nwaves:\n", humanize.Count(hosts, "host"))
	had := 0
	for step := max(1, hosts/1000); step < hosts; step *= 3 {
		upTo := max(step, min(groups, hosts-1))
		if upTo == had {
			continue
		}
		name := "canary"
		if had > 0 {
			name = fmt.Sprintf("first %d", upTo)
		}
		fmt.Fprintf(&b, "  - {name: %s, size: %d}\n", name, upTo-had)
		had = upTo
	}
	b.WriteString("  - {name: all, size: 100%}\n")
	return b.String()
}
