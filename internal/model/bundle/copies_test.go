package bundle

import (
	"bytes"
	"slices"
	"strings"
	"testing"
)

// signedBy ends a module as the kernel's sign-file does, with a signature that
// names the content.
func signedBy(content []byte) ([]byte, error) {
	cms := append([]byte("over "), content...)
	out := append(slices.Clone(content), cms...)
	out = append(out, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 0, byte(len(cms)))
	return append(out, "~Module signature appended~\n"...), nil
}

func TestCopies(t *testing.T) {
	m := manifest()
	m.Module = "afloat_x_0123456789"
	content := []byte("this is afloat_x_0123456789, name=afloat_x_0123456789")
	decode := func(m Manifest, payload []byte) *Bundle {
		t.Helper()
		b, err := Decode(seal(t, m, payload))
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	plain := decode(m, content)
	names := slices.Collect(m.ModuleNames(plain.Signed()))
	if len(names) != 35 || names[0] != m.Module || names[1] != "afloat_x_01234567_2" || names[34] != "afloat_x_01234567_z" {
		t.Errorf("names %v", names)
	}
	for _, name := range names {
		got, err := plain.Named(name)
		if want := strings.ReplaceAll(string(content), m.Module, name); err != nil || string(got) != want {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
	if _, err := plain.Named("another"); err == nil {
		t.Error("it has any name")
	}

	payload, _ := signedBy(content)
	if old := decode(m, payload); !old.Signed() || len(slices.Collect(m.ModuleNames(true))) != 1 {
		t.Errorf("signed without copies: %v", slices.Collect(m.ModuleNames(true)))
	}
	if err := m.SignCopies(content, 2, signedBy); err != nil {
		t.Fatal(err)
	}
	signed := decode(m, payload)
	names = slices.Collect(m.ModuleNames(signed.Signed()))
	if len(names) != 3 {
		t.Errorf("signed names %v", names)
	}
	for _, name := range names {
		want, _ := signedBy([]byte(strings.ReplaceAll(string(content), m.Module, name)))
		if got, err := signed.Named(name); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
	m.Signatures = make([][]byte, 35)
	if _, err := Seal(key(1), m, payload); err == nil {
		t.Error("more signatures than names")
	}
}
