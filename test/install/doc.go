// Package install tests the ways to install afloat. The tests with the build tag "install" run in a
// minimal Debian system in a scratch folder, and need root to enter it: make test-install.
package install
