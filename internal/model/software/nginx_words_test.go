package software

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

func FuzzNginxWords(f *testing.F) {
	grammar := regexp.MustCompile(`(?s)#[^\n]*|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|[{};]|(?:\\.|\$\{|[^\s{;])+`)
	for _, text := range []string{"a b;#c;\nd{e}f}", `x "a\" b;" 'c' "open ;`, `${a}b\ c\;\`, `'a\`, "é\\é\xff $"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		var got []string
		for rest := strings.TrimLeft(text, nginxSpaces); rest != ""; {
			word, after := cutNginxWord(rest)
			got, rest = append(got, word), strings.TrimLeft(after, nginxSpaces)
		}
		if want := grammar.FindAllString(text, -1); !slices.Equal(got, want) {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	})
}
