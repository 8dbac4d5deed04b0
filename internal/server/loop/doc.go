// Package loop is the way into the server's event loop, for the subsystems that run beside it.
//
// They pass a function, which the loop calls between its other work. A Reader's function gets a Fleet, and
// must change and keep nothing of it. A Writer's function gets an Editor. Work on all hosts goes in steps (walk.go),
// between which hosts may join or leave.
package loop
