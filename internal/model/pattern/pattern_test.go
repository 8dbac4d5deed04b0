package pattern

import (
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/model/restart"
)

func TestIdleUnits(t *testing.T) {
	running := []restart.Service{{Unit: "nginx.service"}, {Unit: "ssh.service", Aliases: []string{"sshd.service"}}}
	for entry, end := range map[string]string{
		"Nginx": `write "nginx"`, "ngin.*": `write "ngin*"`, "ngnix": "did you mean nginx.service?", "postfix": "no running service here",
		"nginx": "", "nginx.*": "", "sshd": "",
	} {
		for _, rules := range []restart.Rules{{Never: []string{entry}}, {Always: []restart.Trigger{{Unit: entry}}}} {
			if got := strings.Join(IdleUnits(rules, running, "here"), "\n"); !strings.HasSuffix(got, end) || (got == "") != (end == "") {
				t.Errorf("%s: got %q, want the end %q", entry, got, end)
			}
		}
	}
}

func TestIdleTriggers(t *testing.T) {
	known := Packages{Noun: "package", Names: []string{"python3-flask"}}
	for entry, end := range map[string]string{"pyhton3-flask": "did you mean python3-flask?", "python3-": "not even python3-flask", "python3-*": ""} {
		rules := restart.Rules{Always: []restart.Trigger{{Unit: "shop", Packages: []string{entry}}}}
		if got := strings.Join(known.IdleTriggers(rules), "\n"); !strings.HasSuffix(got, end) || (got == "") != (end == "") {
			t.Errorf("%s: got %q, want the end %q", entry, got, end)
		}
	}
}
