package boot

import (
	"cmp"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/model/kernel"
)

func flavour(release string) string { return kernel.Flavour(release) }

func later(a, b string) bool { return kernel.Later(a, b) }

// uapiToken is one unit of a version in the UAPI Version Format Specification. Other characters only separate.
var uapiToken = lazy.Regexp(`[0-9]+|[A-Za-z]+|[~^.-]`)

// compareUAPI orders two versions as systemd-boot does. No Go library implements this order;
// a test compares it with systemd's own.
func compareUAPI(a, b string) int {
	x, y := append(uapiToken().FindAllString(a, -1), ""), append(uapiToken().FindAllString(b, -1), "")
	for i := range min(len(x), len(y)) {
		if c := cmp.Compare(uapiRank(x[i]), uapiRank(y[i])); c != 0 {
			return c
		}
		p, q := x[i], y[i]
		if uapiRank(p) == uapiRank("0") {
			p, q = strings.TrimLeft(p, "0"), strings.TrimLeft(q, "0")
			if len(p) != len(q) {
				return cmp.Compare(len(p), len(q))
			}
		}
		if p != q {
			return strings.Compare(p, q)
		}
	}
	return 0
}

// uapiRank orders the kinds of token: ~, the end, -, ^, ., letters, digits.
func uapiRank(token string) int {
	marks := []string{"~", "", "-", "^", "."}
	if i := slices.Index(marks, token); i >= 0 {
		return i
	}
	if token[0] > '9' {
		return len(marks)
	}
	return len(marks) + 1
}
