// Package compat tests afloat's two promises: programs written against a release keep working, and
// data stored by a release opens whole in every later one. It contains only tests.
//
// Most run in `make test-system`. `make compat` adds those that build further releases, or boot hosts with their agents.
package compat
