package elfdiff

import (
	"maps"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// compilers are those that Debian's releases have, from 11 on.
var compilers = []string{
	"gcc-9", "gcc-10", "gcc-11", "gcc-12", "gcc-13", "gcc-14", "gcc-15",
	"clang", "clang-11", "clang-13", "clang-14", "clang-15", "clang-16", "clang-17", "clang-18", "clang-19", "clang-20", "clang-21", "clang-22",
}

// What is true of the usual compiler's objects is true of all others'. In clang's every
// reference goes through a section, no call of the hook is listed, and private data have no names.
func TestCompareCompilers(t *testing.T) {
	for _, compiler := range compilers {
		t.Run(compiler, func(t *testing.T) {
			if _, err := exec.LookPath(compiler); testing.Short() || err != nil {
				t.Skip("no " + compiler + ", or -short")
			}
			for _, tt := range cases {
				t.Run(tt.name, func(t *testing.T) {
					t.Parallel()
					d := compilerDiff(t, compiler, tt.source, strings.Replace(tt.source, tt.old, tt.new, 1))
					var classes []Class
					for _, r := range d.Refusals {
						classes = append(classes, r.Class)
					}
					if got := slices.Compact(classes); !slices.Equal(got, tt.refused) {
						t.Fatalf("refused %v, want %v", d.Refusals, tt.refused)
					}
					if len(tt.refused) > 0 {
						return
					}
					sameNames(t, "changed", names(d.Changed), tt.changed)
					sameNames(t, "new", names(d.New), tt.added)
					sameNames(t, "data", privateOut(dataNames(d.Data)), privateOut(tt.data))
					special := map[string]int{}
					maps.Copy(special, tt.special)
					delete(special, "__mcount_loc")
					delete(d.Special, "__mcount_loc")
					if what := cmp.Diff(special, d.Special); what != "" {
						t.Errorf("special sections:\n%s", what)
					}
					checkChunks(t, d)
				})
			}
		})
	}
}

func compilerDiff(t *testing.T, compiler, orig, patched string) *Diff {
	t.Helper()
	flags := kernelFlags
	if strings.HasPrefix(compiler, "clang") {
		flags = clangFlags()
	}
	o, p := original(t, compiler, prelude+orig, flags...), compileWith(t, compiler, prelude+patched, flags...)
	d, err := Compare(read(t, o), read(t, p), Options{})
	if err != nil {
		t.Fatal(err)
	}
	return d
}
