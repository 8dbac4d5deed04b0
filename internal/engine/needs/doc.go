// Package needs says why a host lacks a pending package update. Status, the list of updates and the
// metrics only display its results.
//
// HostOf, PoliciesOf and State.Blocks copy what Causes reads, so that Causes can run outside of the
// event loop, once for all hosts in the same situation.
package needs
