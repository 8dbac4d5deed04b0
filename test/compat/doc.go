// Package compat tests afloat's two promises: programs written against a release keep working, and
// data stored by a release opens whole in every later one. It contains only tests.
//
// Most run in `make test`. `make compat` adds those that boot guests with the agents of earlier releases.
package compat
