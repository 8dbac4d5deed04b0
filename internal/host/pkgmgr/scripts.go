package pkgmgr

import (
	"errors"
	"slices"
)

// scriptFailure is an error that the scripts of some packages have caused.
type scriptFailure struct {
	error
	packages []string
}

func (f *scriptFailure) Unwrap() error { return f.error }

// ScriptsFailed marks an error as caused by the scripts of the named packages, if there are any.
func ScriptsFailed(err error, names []string) error {
	if err == nil || len(names) == 0 {
		return err
	}
	return &scriptFailure{err, slices.Compact(slices.Sorted(slices.Values(names)))}
}

// FailedPackages returns the sorted names of the binary packages whose own scripts failed in an
// Install or Undo. Packages that failed only because they depend on those are not among them.
func FailedPackages(err error) []string {
	if f, ok := errors.AsType[*scriptFailure](err); ok {
		return slices.Clone(f.packages)
	}
	return nil
}

type unconfigured struct{ error }

func (u *unconfigured) Unwrap() error { return u.error }

// LeftUnconfigured marks an error of Undo for Unconfigured.
func LeftUnconfigured(err error) error { return &unconfigured{err} }

// Unconfigured reports whether an Undo has restored all old versions and their files, and failed only
// because the scripts of FailedPackages fail in the old version too. All other packages are configured,
// except those that wait for these. Such a host can take further updates.
func Unconfigured(err error) bool {
	_, ok := errors.AsType[*unconfigured](err)
	return ok
}
