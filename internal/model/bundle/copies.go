package bundle

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/afloat-project/afloat/internal/model/kernel"
)

// A live patch's module stays loaded when it was replaced or taken off, and the
// kernel takes no second module of its name. One that comes back in the same
// boot is therefore loaded as a copy: the same code under another name of the
// same length, which ends in _ and one of these.
const copyMarks = "23456789abcdefghijklmnopqrstuvwxyz"

// ModuleNames are the names under which the payload can be loaded, its own
// first. A payload that is signed for the kernel has only those copies that were
// signed with it.
func (m Manifest) ModuleNames(signed bool) iter.Seq[string] {
	copies := len(copyMarks)
	if signed {
		copies = min(copies, len(m.Signatures))
	}
	return func(yield func(string) bool) {
		if !yield(m.Module) {
			return
		}
		for _, mark := range copyMarks[:copies] {
			if !yield(m.Module[:max(0, len(m.Module)-2)] + "_" + string(mark)) {
				return
			}
		}
	}
}

// Signed says that the payload carries a signature for the kernel.
func (b *Bundle) Signed() bool {
	_, _, err := kernel.Signature(b.Payload)
	return !errors.Is(err, kernel.ErrUnsigned)
}

// Named is the payload under one of its names.
func (b *Bundle) Named(name string) ([]byte, error) {
	at := slices.Index(slices.Collect(b.Manifest.ModuleNames(b.Signed())), name)
	switch {
	case at < 0:
		return nil, fmt.Errorf("module %s cannot be loaded as %s", b.Manifest.Module, name)
	case at == 0:
		return b.Payload, nil
	case !b.Signed():
		return rename(b.Payload, b.Manifest.Module, name), nil
	}
	content, _, err := kernel.Signature(b.Payload)
	if err != nil {
		return nil, err
	}
	return append(rename(content, b.Manifest.Module, name), b.Manifest.Signatures[at-1]...), nil
}

func rename(module []byte, from, to string) []byte {
	return bytes.ReplaceAll(module, []byte(from), []byte(to))
}

// SignCopies fills in Signatures for the first copies of a module that is not
// signed yet. sign returns what it is given with a signature after it.
func (m *Manifest) SignCopies(module []byte, copies int, sign func([]byte) ([]byte, error)) error {
	for _, name := range slices.Collect(m.ModuleNames(false))[1 : copies+1] {
		content := rename(module, m.Module, name)
		signed, err := sign(content)
		if err != nil {
			return err
		}
		m.Signatures = append(m.Signatures, signed[len(content):])
	}
	return nil
}
