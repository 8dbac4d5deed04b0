package build

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/builder/elfdiff"
)

// Where a changed function stands is in the debug information, which is read long
// after the object was.
func TestReadObjectKeepsLines(t *testing.T) {
	gcc, err := exec.LookPath("gcc")
	if err != nil {
		t.Skip("needs gcc to compile an object")
	}
	source := "int f(int a) { return a + 4; }\n"
	objects := [2]*elfdiff.Object{}
	for i, text := range []string{source, "\n\n\n" + strings.Replace(source, "4", "5", 1)} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "unit.c"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		cmd := exec.CommandContext(t.Context(), gcc, "-O2", "-g", "-ffunction-sections", "-pg", "-mfentry", "-mrecord-mcount", "-fno-pie", "-c", "unit.c")
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		if objects[i], err = ReadObject(filepath.Join(dir, "unit.o")); err != nil {
			t.Fatal(err)
		}
	}
	d, err := elfdiff.Compare(objects[0], objects[1], elfdiff.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if len(d.Changed) != 1 || d.Changed[0].Source != "unit.c:4" {
		t.Errorf("changed %+v, refused %v", d.Changed, d.Refusals)
	}
}
