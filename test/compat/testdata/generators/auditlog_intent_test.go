package auditlog

import (
	"os"
	"path"
	"testing"

	"github.com/afloat-project/afloat/internal/model/audit"
)

func TestGenerate(t *testing.T) {
	r := &Recorder{}
	r.intents.dir = checked(os.OpenRoot(fixtureDir))
	ensure(r.intents.dir.Mkdir(intentDir, 0o755))
	r.lastSeq.Store(1)
	for _, name := range []string{"begun", "finished"} {
		e := filled[audit.Entry]()
		e.Who.Kind, e.What, e.Outcome, e.Reason = audit.ActorOperator, "host.label", "", ""
		i := r.newIntent(e)
		i.name = path.Join(intentDir, name)
		ensure(i.write())
		if name == "finished" {
			i.Entry.Outcome, i.Entry.Reason = audit.Done, "labels a=b"
			ensure(i.write())
		}
	}
}
