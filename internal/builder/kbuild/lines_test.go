package kbuild

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// What does not change keeps its __LINE__, wherever lines are added or removed.
func TestKeepLines(t *testing.T) {
	if testing.Short() {
		t.Skip("needs gcc")
	}
	original := strings.Join([]string{
		"#define LONG(a) { \\", "\ta }", "/* words", " * words */", "int a[] = {", "__LINE__,", "};",
		"int b = f(", "\t__LINE__,", "\t1);", "#if 1", "int c = __LINE__;", "#else", "int d = __LINE__;", "#endif", "int e = __LINE__;", "",
	}, "\n")
	for name, tt := range map[string]struct{ old, with string }{
		"at the top":             {"#define LONG", "int new;\nint newer;\n#define LONG"},
		"removed":                {"int a[] = {\n__LINE__,\n};\n", ""},
		"within a macro":         {"{ \\", "{ \\\n\\\n\\"},
		"within a comment":       {"/* words", "/* words\n\n\n"},
		"within arguments":       {"f(\n", "f(\n\t0,\n"},
		"a part is left out":     {"int b", "#if 0\nint n;\n#endif\nint b"},
		"the other part differs": {"int d =", "int more;\nint d ="},
	} {
		patched := strings.Replace(original, tt.old, tt.with, 1)
		if patched == original {
			t.Fatalf("%s: no change", name)
		}
		was := strings.Split(preprocessed(t, original), "\n")
		for line := range strings.SplitSeq(preprocessed(t, string(keepLines("x.c", []byte(original), []byte(patched)))), "\n") {
			if strings.HasPrefix(line, "int c") || strings.HasPrefix(line, "int e") || strings.TrimSpace(line) == "6," {
				if !slices.Contains(was, line) {
					t.Errorf("%s: %q, want one of %q", name, line, was)
				}
			}
		}
		if got := preprocessed(t, string(keepLines("x.c", []byte(original), []byte(patched)))); !strings.Contains(got, "int e = 16;") {
			t.Errorf("%s: the last line has another number: %q", name, got)
		}
	}
}

func preprocessed(t testing.TB, text string) string {
	cmd := exec.Command("gcc", "-E", "-P", "-x", "c", "-")
	cmd.Stdin = strings.NewReader(text)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s in %q", err, out, text)
	}
	return string(out)
}

// Lines that are paired are the same, and keep their order; without directives the text is the patched one.
func TestKeepLinesProperty(t *testing.T) {
	line := rapid.SampledFrom([]string{"a;\n", "b;\n", "c(\n", ");\n", "}\n", "#if X\n", "#else\n", "#endif\n", "/*\n", "*/\n", "m \\\n"})
	rapid.Check(t, func(t *rapid.T) {
		was, is := rapid.SliceOfN(line, 0, 30).Draw(t, "original"), rapid.SliceOfN(line, 0, 30).Draw(t, "patched")
		last := 0
		for i, n := range keptLines(was, is) {
			if n == 0 {
				continue
			}
			if n <= last || was[n-1] != is[i] {
				t.Fatalf("line %d is said to be %d of the original", i+1, n)
			}
			last = n
		}
		var plain strings.Builder
		for l := range strings.Lines(string(keepLines("x.c", []byte(strings.Join(was, "")), []byte(strings.Join(is, ""))))) {
			if !strings.HasPrefix(l, "#line ") {
				plain.WriteString(l)
			}
		}
		if plain.String() != strings.Join(is, "") {
			t.Fatalf("the text became %q", plain.String())
		}
	})
}
