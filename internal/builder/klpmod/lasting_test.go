package klpmod

import (
	"errors"
	"testing"

	"github.com/afloat-project/afloat/internal/builder/elfdiff"
	"github.com/afloat-project/afloat/internal/model/kernel"
)

// Names of boot code outlive the code.
func TestReferenceToBootCode(t *testing.T) {
	k := testKernel()
	k.Kallsyms = kernel.NewKallsyms(append(k.Kallsyms.All(),
		kernel.Symbol{Addr: image + 0x8000, Type: 'D', Name: "__init_begin"},
		kernel.Symbol{Addr: image + 0x8100, Type: 'T', Name: "setup"},
		kernel.Symbol{Addr: image + 0x8200, Type: 'D', Name: "__per_cpu_start"},
		kernel.Symbol{Addr: image + 0x8210, Type: 'D', Name: "current_task"},
		kernel.Symbol{Addr: image + 0x8300, Type: 'D', Name: "__per_cpu_end"},
		kernel.Symbol{Addr: image + 0x9000, Type: 'D', Name: "__init_end"},
		kernel.Symbol{Addr: image + 0x9000, Type: 'T', Name: "after"}))
	for _, tt := range []struct {
		name           string
		known, refused bool
	}{
		{"setup", false, true},
		{"setup", true, false},
		{"__init_begin", false, false},
		{"current_task", false, false},
		{"after", false, false},
		{"hidden", false, false},
	} {
		c := codeChunk("victim", external(tt.name, false, false))
		c.Relocs[0].Known = tt.known
		_, _, err := Link(vmlinuxSpec(k, part(c)))
		refused, is := errors.AsType[*elfdiff.RefusedError](err)
		if is != tt.refused || err != nil && !is || is && refused.Refusals[0].Class != elfdiff.ClassReference {
			t.Errorf("%+v: %v", tt, err)
		}
	}
	if _, _, err := Link(vmlinuxSpec(k, part(codeChunk("setup")))); err == nil {
		t.Error("boot code is replaced")
	}
}
