package configtest

import (
	"regexp"
	"strings"

	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
)

// unprintable is what the systemctl of RHEL 8 shows for some lists, also for empty ones.
const unprintable = "[unprintable]"

var privilegedStart = lazy.Regexp(`(?m)^\s*ExecStart\s*=\s*[-@:]*[+!]`)

// clearUnset removes the unprintable properties that none of the unit's files sets. The others count as set.
func (s service) clearUnset() {
	if s.get("BindPaths") != unprintable {
		return
	}
	var text []byte
	for path := range strings.FieldsSeq(s.get("FragmentPath") + " " + s.get("DropInPaths")) {
		data, err := safefile.Bytes(s.path(path), input.MaxSettings)
		if err != nil {
			return
		}
		text = append(append(text, data...), '\n')
	}
	// That version does not show either whether the command keeps root's rights in spite of User.
	if len(text) == 0 || privilegedStart().Match(text) {
		return
	}
	for property := range s.properties {
		if s.get(property) == unprintable && !regexp.MustCompile(`(?m)^\s*`+regexp.QuoteMeta(property)+`\s*=`).Match(text) {
			delete(s.properties, property)
		}
	}
}
