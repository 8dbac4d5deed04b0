package kernel

import "testing"

func FuzzSignature(f *testing.F) {
	trailer := append(append([]byte("module"), "sig"...), 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 0, 3)
	f.Add(append(trailer, sigMark...))
	f.Add([]byte(sigMark))
	f.Add([]byte("module"))
	f.Fuzz(func(t *testing.T, module []byte) {
		content, cms, err := Signature(module)
		if err == nil && len(content)+len(cms)+sigTrailer+len(sigMark) != len(module) {
			t.Errorf("%d bytes part into %d and %d", len(module), len(content), len(cms))
		}
	})
}
