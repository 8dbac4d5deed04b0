package packages

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// Then says what a host may do after an update to stop running replaced code.
type Then string

// The values of packages.then in a policy.
const (
	ThenNothing         Then = "nothing"           // leave services and kernel as they are
	ThenRestart         Then = "restart"           // restart the services that are safe to restart
	ThenRestartOrReboot Then = "restart-or-reboot" // reboot instead if restarts are not enough
	ThenReboot          Then = "reboot"            // always reboot
)

// Order is what the packages action does. Messages and stored data have it in the form of Encode.
type Order struct {
	// Undo restores the versions that the host itself recorded when it installed the set.
	// The server cannot name a version to downgrade to.
	Undo bool
	// Set is the digest of the frozen set.
	Set  string
	Then Then
	// Only limits an undo to these source packages, joined by commas, and to the updates that need
	// them. It is "" for the whole set, and for agents before wire.UpdatesProtocol.
	Only string
}

var orderPattern = lazy.Regexp(`^(install|undo):([0-9a-f]{32}):(nothing|restart|restart-or-reboot|reboot)(?::([A-Za-z0-9_][A-Za-z0-9_.+,-]*))?$`)

// ParseOrder reads the result of Order.Encode.
func ParseOrder(payload string) (Order, error) {
	m := orderPattern().FindStringSubmatch(payload)
	if m == nil || m[1] == "install" && m[4] != "" {
		return Order{}, fmt.Errorf("invalid package order %q", payload)
	}
	return Order{Undo: m[1] == "undo", Set: m[2], Then: Then(m[3]), Only: m[4]}, nil
}

// Encode returns the released spelling, such as install:DIGEST:restart. Only codecs use it.
func (o Order) Encode() string {
	verb := "install"
	if o.Undo {
		verb = "undo"
	}
	return strings.TrimSuffix(fmt.Sprintf("%s:%s:%s:%s", verb, o.Set, o.Then, o.Only), ":")
}

func (o Order) String() string {
	what := "package update"
	if o.Undo {
		what = "revert of the package update"
	}
	return fmt.Sprintf("%s (set %s)", what, Short(o.Set))
}

// Reversed returns the order for the whole set in the other direction.
func (o Order) Reversed() Order { return Order{Undo: !o.Undo, Set: o.Set, Then: o.Then} }

// Names reports whether Only lists a source package.
func (o Order) Names(source string) bool { return slices.Contains(strings.Split(o.Only, ","), source) }

// CheckWanted rejects text that is neither NAME nor NAME=VERSION.
func CheckWanted(text string) error {
	if IsAdvisoryID(text) {
		return nil
	}
	name, version, pinned := strings.Cut(text, "=")
	if CheckName(name) != nil || pinned && CheckVersion(version) != nil {
		if IsMalformedAdvisoryID(text) {
			return ErrAdvisoryID
		}
		return errors.New("expected security, all, or a package name with an optional version, such as openssl=3.0.17-1; write several as a list in [ ]")
	}
	return nil
}

// Unhealthy starts the reason of an update that failed a health check. Released servers look for
// it, and it is all that released agents send.
const Unhealthy = "health check failed: "

// Short returns the start of a set's digest, by which people name the set.
func Short(digest string) string { return digest[:min(8, len(digest))] }
