package wire

import (
	"fmt"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

var (
	ownHealthURL = lazy.Regexp(`^(?i:http)://[^/]*:7480/ready/?(\?.*)?$`)
	secondURL    = lazy.Regexp(`(?i)[,; |]https?://`)
)

// Warning says why a valid check probably fails on a healthy host, or returns "".
func (c HealthCheck) Warning() string {
	switch {
	case secondURL().MatchString(c.Target):
		return fmt.Sprintf("the check %q is read as one URL; give each URL its own entry in checks", c)
	case ownHealthURL().MatchString(c.Target):
		return fmt.Sprintf("the check %q is afloat's own health URL, which fails while the host is drained; check your service's URL instead", c)
	}
	return ""
}
