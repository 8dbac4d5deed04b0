package takeover

import (
	"path/filepath"
	"strings"

	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
)

// gateOrHook matches the keys of a service that decide whether it runs, or run something with it.
var gateOrHook = lazy.Regexp(`(?m)^[ \t]*(Condition\w+|Assert\w+|Exec\w+|Requisite|OnFailure|OnSuccess)[ \t]*=[ \t]*\S`)

// findDropIns names the administrator's changes to the services of some timers, which afloat does not run.
func (h Host) findDropIns(p *Plan, timers ...string) {
	for _, timer := range timers {
		service := strings.TrimSuffix(timer, ".timer") + ".service"
		for _, pattern := range []string{unitDir + service, unitDir + service + ".d/*.conf", "run/systemd/system/" + service + ".d/*.conf"} {
			files, _ := filepath.Glob(h.path(pattern)) // the patterns are valid
			for _, file := range files {
				p.noteDropIn(file)
			}
		}
	}
}

func (p *Plan) noteDropIn(file string) {
	text, _ := safefile.Bytes(file, input.MaxSettings) // a masked unit is a link to /dev/null
	if m := gateOrHook().FindSubmatch(text); m != nil {
		p.block("%s has %s, which afloat would skip: move it to a hook in /etc/afloat, or to a drop-in of afloat-update.service", file, m[1])
	} else if len(text) > 0 {
		p.note("%s: it does not apply to afloat-update.service", file)
	}
}
