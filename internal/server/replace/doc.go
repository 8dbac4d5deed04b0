// Package replace replaces machines.
//
// The provider, a program of the administrator's, creates a machine. The work shifts to it step by step, and
// back if it fails more often than the old one (shift.go, which is pure). Then the old machine is removed.
// The provider also moves the guests of virtualisation hosts. It takes a verb, reads and writes JSON, and may
// get the same request again at any time.
//
// Each step is written to a file first and can be repeated, so the next server continues wherever this one
// ended.
package replace
