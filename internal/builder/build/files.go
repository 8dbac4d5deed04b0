package build

import (
	"errors"
	"path"
	"strings"

	"github.com/afloat-project/afloat/internal/builder/elfdiff"
	"github.com/afloat-project/afloat/internal/builder/kbuild"
	"github.com/afloat-project/afloat/internal/builder/patch"
)

// makerRefusals are for what makes code that nothing here compiles anew.
func makerRefusals(makers []kbuild.Maker) []elfdiff.Refusal {
	var out []elfdiff.Refusal
	for _, m := range makers {
		r := elfdiff.Refusal{Class: ClassFile, Symbol: m.Path, Why: "the kernel's build makes further code of its text (" + m.By + " says so): what may differ there, no live patch replaces",
			Hint: "leave the file out of the patch, and repeat new definitions in the C files that need them"}
		if m.Program {
			r.Why = "it is a program that makes parts of the kernel when that is built (" + m.By + " says so)"
			r.Hint = "leave the file out of the patch if the fix does without it, or fix it with a new kernel and a reboot"
		}
		out = append(out, r)
	}
	return out
}

// refusedFile turns what kbuild says against a file into a refusal.
func refusedFile(err error) error {
	r := elfdiff.Refusal{Class: ClassFile}
	if many, ok := errors.AsType[*kbuild.TooManyError](err); ok {
		r.Symbol, r.Why = strings.Join(many.Files, ", "), many.Why()
		r.Hint = "hold a new member beside each object instead, in a shadow variable (AFLOAT_SHADOW); repeat another constant, macro or function, under a name of its own, in the C files that need it"
	} else if refused, ok := errors.AsType[*kbuild.RefusedError](err); ok {
		r.Symbol, r.Why, r.Hint = refused.Source, refused.Why, "leave the file out of the patch if this kernel does not need it"
	} else {
		return err
	}
	return &elfdiff.RefusedError{Refusals: []elfdiff.Refusal{r}}
}

func fileRefusals(refusals []patch.Refusal, stands func(patch.Refusal) bool) []elfdiff.Refusal {
	var out []elfdiff.Refusal
	for _, r := range refusals {
		if stands(r) {
			out = append(out, elfdiff.Refusal{Class: ClassFile, Symbol: r.Path, Why: r.Why, Hint: r.Hint})
		}
	}
	return out
}

// rustRefusals are for constants that Rust code was built with: it would go on with the old ones.
func (b *builder) rustRefusals(stale []kbuild.RustConstant) []elfdiff.Refusal {
	var out []elfdiff.Refusal
	for _, c := range stale {
		header := ""
		for _, file := range b.applied.Paths() {
			if text := string(b.applied.Files[file]); path.Ext(file) == ".h" && (header == "" || strings.Contains(text, c.Name)) {
				header = file
			}
		}
		out = append(out, elfdiff.Refusal{Class: ClassFile, Symbol: header,
			Why:  "it gives " + c.Name + " another value, and Rust code of the kernel, which no live patch replaces, keeps the old one (" + c.Source + ")",
			Hint: "leave the definition as it is, and repeat it, under another name, in the C files that need the new value"})
	}
	return out
}
