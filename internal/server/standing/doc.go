// Package standing answers which fixes and updates hosts lack, and why. It is pure.
//
// A Snapshot is filled in the event loop, and evaluated outside it. It groups the hosts that are alike.
package standing
