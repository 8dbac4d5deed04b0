// Package index keeps what each host is to each rollout from one turn to the next, so
// that a turn costs what has changed and not the fleet. It decides nothing that an
// index made afresh would not.
package index
