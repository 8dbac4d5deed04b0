package pkgmgr

import (
	"errors"
	"regexp"
	"strings"
)

// failure is an error of a package manager, with all that the program printed.
type failure struct {
	error
	output string
}

func (f *failure) Unwrap() error { return f.error }

// Failed attaches a program's output to an error.
func Failed(err error, output string) error { return &failure{err, Clean(output)} }

// OutputOf returns what the program behind an error printed, or "".
func OutputOf(err error) string {
	if f, ok := errors.AsType[*failure](err); ok {
		return f.output
	}
	return ""
}

var credentials = regexp.MustCompile(`://[^/@\s]*@`)

// Clean removes carriage returns and the credentials in URLs from a program's output.
func Clean(output string) string {
	return credentials.ReplaceAllString(strings.ReplaceAll(output, "\r", ""), "://")
}

type hostTrouble struct{ error }

func (h *hostTrouble) Unwrap() error { return h.error }

// OfHost marks an error of Install or Undo as the host's trouble, which says nothing against the packages.
func OfHost(err error) error { return &hostTrouble{err} }

// IsOfHost reports whether OfHost has marked an error.
func IsOfHost(err error) bool {
	_, ok := errors.AsType[*hostTrouble](err)
	return ok
}
