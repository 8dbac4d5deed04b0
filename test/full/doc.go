// Package full holds the tests that need machines which boot as real ones do:
// `make lab` runs them, suite by suite. A suite's tests begin with its name:
// `make lab SUITE=reboot` runs each TestReboot...
package full
