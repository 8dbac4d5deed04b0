package attack

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/model/audit"
)

// trails are by somebody who can write to the server's disk and wants to have
// done nothing.
func trails() []Attack {
	return []Attack{
		{Name: "cut off the end of the audit trail", Try: func(_ *testing.T, w *World) string { return w.cuts(false) }},
		{Name: "cut it off together with what the server remembers of it", Try: func(_ *testing.T, w *World) string { return w.cuts(true) }},
	}
}

// cuts puts back the store of before an act. The head that was kept elsewhere
// must tell, and so must the server by itself unless its own was put back, too.
func (w *World) cuts(all bool) string {
	state := filepath.Join(w.Dir, "st")
	w.Kill()
	w.check(os.CopyFS(filepath.Join(w.Dir, "before"), os.DirFS(state)))
	w.Start()
	w.Token(api.CreateTokenRequest{}) // the act
	var kept api.AuditHead
	w.check(w.Get(api.PathAuditHead, nil, &kept))
	head, err := audit.ParseHead(kept.Head)
	w.check(err)
	polltest.Until(w.t, "the server to remember it", func() bool {
		own, err := os.ReadFile(filepath.Join(state, "audit.head"))
		return err == nil && strings.Contains(string(own), head.Hash)
	})
	w.Kill()
	if all {
		w.check(os.Remove(filepath.Join(state, "audit.head")))
	}
	w.check(os.RemoveAll(filepath.Join(state, "jetstream")))
	w.check(os.CopyFS(filepath.Join(state, "jetstream"), os.DirFS(filepath.Join(w.Dir, "before", "jetstream"))))
	w.Start()
	if out, err := w.verify("--expect", kept.Head); err == nil {
		return "with the head of before: " + out
	}
	for range 3 { // another end, longer than the one that was cut off
		w.Token(api.CreateTokenRequest{})
	}
	var now api.AuditHead
	w.check(w.Get(api.PathAuditHead, nil, &now))
	witness := filepath.Join(w.Dir, "heads")
	w.check(os.WriteFile(witness, []byte(kept.Head+"\n"+now.Head+"\n"), 0o600))
	if out, err := w.verify("--expect", witness); err == nil {
		return "with all that a witness has: " + out
	}
	if out, err := w.verify(); err == nil && !all {
		return "by itself: " + out
	}
	return ""
}

func (w *World) verify(more ...string) (string, error) {
	program, err := exec.LookPath("afloat")
	w.check(err)
	out, err := exec.Command(program, append([]string{"audit", "--verify", "--socket", filepath.Join(w.Dir, "s")}, more...)...).CombinedOutput()
	return string(out), err
}
