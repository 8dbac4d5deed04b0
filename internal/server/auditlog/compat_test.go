package auditlog

import (
	"bytes"
	"os"
	"path"
	"testing"

	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/test/compat/compattest"
)

func TestIntentsOfLastRelease(t *testing.T) {
	for _, dir := range compattest.Fixtures(t, "../../../test/compat/testdata/audit-pending-1") {
		root, err := os.OpenRoot(dir)
		check(t, err)
		r := &Recorder{intents: intents{dir: root}}
		for name, want := range map[string]audit.Outcome{"begun": audit.Failed, "finished": audit.Done} {
			i := &Intent{r: r, name: path.Join(intentDir, name)}
			check(t, i.read())
			stored := compattest.Read(t, dir, i.name)
			lastLine := stored[bytes.LastIndexByte(stored, '\n')+1:]
			compattest.Whole(t, lastLine, i.intentLine)
			if got := i.entry().Outcome; got != want {
				t.Errorf("%s is recorded as %s, want %s", name, got, want)
			}
		}
		check(t, root.Close())
	}
}
