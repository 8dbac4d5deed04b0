package kbuild

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

// What others have to name to use a piece of a header; "?" where anybody may be concerned.
func TestChunkDefines(t *testing.T) {
	for text, want := range map[string]string{
		"#define A(x) \\\n\t((x) + 1)\n": "A",
		"#undef A":                       "A",
		"#ifdef A\n":                     "?",
		"#include <linux/x.h>\n":         "?",
		"static inline int f(struct s *p) { if (p) { return 1; } return 0; }":          "f",
		"static __always_inline struct s *f(int a)\n{ return g(a); }":                  "f",
		"static inline __printf(1, 2) int f(const char *p, ...) { return 0; }":         "f",
		"static inline int f(int a) __acquires(x) { return 0; }":                       "f",
		"int f(int a) { return 0; }":                                                   "?",
		"static inline __unknown(2) int f(int a) { return 0; }":                        "?",
		"extern int f(int a);":                                                         "f",
		"struct s *f(void);":                                                           "f",
		"struct s *(*f(int a))(void);":                                                 "?",
		"DECLARE_PER_CPU(int, x);":                                                     "?",
		"static DECLARE_WORK(x, y);":                                                   "?",
		"struct s;":                                                                    "s",
		"struct s { struct t { int a; } b; struct u *c; };":                            "s t",
		"struct s { int a; } __packed;":                                                "s",
		"struct s { int a; } x;":                                                       "?",
		"struct s { int a;\n#define S_A 1\n};":                                         "s S_A",
		"enum e { A = 1, B };":                                                         "A B e",
		"struct s { enum e { A = X,\n#ifdef C\n\tB\n#endif\n } a; int b; enum f c; };": "A C B s e",
		"typedef struct s s_t;":                                                        "s_t",
		"typedef int (*f_t)(int);":                                                     "?",
		"extern struct s x[];":                                                         "x",
		".macro SAVE\n nop\n.endm":                                                     "?",
		"#ifdef A\nstatic inline int f(int a) {\n#else\nstatic inline int g(int a) {\n#endif\n return 0; }": "? ? ? ? ?",
	} {
		var got []string
		for _, c := range chunks(text) {
			names, ok := c.defines()
			if !ok {
				names = []string{"?"}
			}
			got = append(got, names...)
		}
		if d := cmp.Diff(want, strings.Join(got, " ")); d != "" {
			t.Errorf("%q: %s", text, d)
		}
	}
}

// No text is lost between the pieces.
func TestChunksHoldAll(t *testing.T) {
	piece := rapid.SampledFrom([]string{"a", "{", "}", "(", ")", ";", "\n", "#if X\n", "#else\n", "#endif\n", "/*", "*/", "\"", "'", "\\\n", "//", " static inline int f(int a) { }\n"})
	rapid.Check(t, func(t *rapid.T) {
		text := strings.Join(rapid.SliceOfN(piece, 0, 40).Draw(t, "text"), "")
		var held []string
		for _, c := range chunks(text) {
			held = append(held, c.words...)
		}
		if d := cmp.Diff(strings.Join(words(text), " "), strings.Join(held, " ")); d != "" {
			t.Fatal(d)
		}
	})
}
