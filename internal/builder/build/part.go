package build

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/builder/elfdiff"
	"github.com/afloat-project/afloat/internal/builder/kbuild"
)

// part is one recompiled object.
type part struct {
	pair     kbuild.Pair
	patched  *elfdiff.Object
	diff     *elfdiff.Diff
	evidence []string
}

func (p *part) read(o elfdiff.Options) (*elfdiff.Unit, error) {
	original, err := ReadObject(p.pair.Original)
	if err != nil {
		return nil, fmt.Errorf("read original %s: %w", p.pair.Unit.Object, err)
	}
	if p.patched, err = ReadObject(p.pair.Patched); err != nil {
		return nil, fmt.Errorf("read patched %s: %w", p.pair.Unit.Object, err)
	}
	unit, err := elfdiff.NewUnit(original, p.patched, o)
	if err != nil {
		return nil, fmt.Errorf("compare %s: %w", p.pair.Unit.Object, err)
	}
	return unit, nil
}

// compareTypes adds what speaks against the patched types to the diff. An
// object without a difference in its code is not loaded, whatever its types.
func (p *part) compareTypes() error {
	if len(p.diff.Chunks) == 0 {
		return nil
	}
	if err := p.diff.AddTypes(p.patched); err != nil {
		return fmt.Errorf("compare types of %s: %w", p.pair.Unit.Source, err)
	}
	return nil
}

// defines says that the patched object has code for a function by itself, under its own name or one that the compiler made of it.
func (p *part) defines(function string) bool {
	return slices.ContainsFunc(p.patched.Symbols, func(s *elfdiff.Symbol) bool {
		name, _, _ := strings.Cut(s.Name, ".")
		return name == function && s.Section != nil
	})
}

// ReadObject reads an object whole: its source lines are read only when they are asked for.
func ReadObject(path string) (*elfdiff.Object, error) {
	file, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return elfdiff.Read(bytes.NewReader(file))
}
