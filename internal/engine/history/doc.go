// Package history records what hosts needed, when they got it, and when they were out of rotation.
//
// Everything is an Interval of one Member. An interval in progress is part of its member. When it
// ends, it is appended to the current Day and never changes again. A host in which nothing happens
// therefore costs nothing, and a limit per host and day bounds the cost of any number of rollouts.
//
// Times are Unix seconds of the server's clock.
package history
