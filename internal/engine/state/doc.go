// Package state holds what was decided for hosts, rollouts and stored policies.
//
// A State is the sum of all Records: the same records in the same order give the same State, on every server
// and in the simulator. It includes each host's order, reboot debt and CVE coverage, each update's track
// record, and how long actions have taken. The package decides nothing.
package state
