// Package preview says what a policy, a fix, an undo or a command would do, and changes nothing.
// Whatever reads all hosts more than once works on a copy of the fleet, beside the event loop.
package preview
