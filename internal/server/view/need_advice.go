package view

import (
	"path"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/needs"
)

// FailedWithoutServer reports whether a host lacks an update that has failed outside any rollout. The need's
// detail then has the command that helps, which runs on the host. A release on the server would be refused.
func FailedWithoutServer(n api.Need) bool {
	return n.Rollout == "" && needs.KindOf(reason.Code(n.Code)) == needs.Failed
}

// NeedAdvice returns the action of a need's reason code, if its command only explains the host.
// It returns "" if there is a better command, or if the action adds nothing.
func NeedAdvice(n api.Need) string {
	const explain = "afloat host explain"
	host, explains := strings.CutPrefix(n.Do, explain+" ")
	if !explains || FailedWithoutServer(n) {
		return ""
	}
	for _, e := range reason.All() {
		if string(e.Code) == n.Code && e.Action != "None." && !strings.Contains(e.Action, explain) {
			return strings.NewReplacer("`", `"`, "HOST", host, "UNIT", path.Base(n.Subject), "ROLLOUT", n.Rollout).Replace(e.Action)
		}
	}
	return ""
}
