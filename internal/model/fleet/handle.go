package fleet

import "github.com/afloat-project/afloat/internal/base/lazy"

var plainName = lazy.Regexp(`^[A-Za-z0-9]([A-Za-z0-9._-]{0,61}[A-Za-z0-9])?$`)

// PlainName reports whether a host's name needs no quoting in a command or a selector.
// Hosts that joined under an early release may have any name.
func PlainName(name string) bool { return plainName().MatchString(name) }

// Handle returns a host's name if that is plain, and otherwise its ID.
func Handle(name, id string) string {
	if PlainName(name) {
		return name
	}
	return id
}
