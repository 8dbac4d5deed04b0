// Package doctor checks a server and its machine for `afloat server doctor`.
//
// Disk, Memory and ClockKept measure the machine. The checks in doctor.go are pure: they turn measurements
// into findings with a next step.
package doctor
