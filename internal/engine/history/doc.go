// Package history records what hosts needed, when they got it, and when they were out of rotation.
//
// Everything is an Interval of one Member. An interval in progress is part of its member. When it
// ends, it is appended to the current Day and never changes again. A host in which nothing happens
// therefore costs nothing, and a limit per host and day bounds the cost of any number of rollouts.
//
// A fix counts as received only while the host keeps it. A member has a receipt for each recent one.
// A revert reopens the need with the receipt's age, and appends a retraction to the current day.
// Snapshot.Each shows a period as it was known at its end: it applies only the retractions and other
// corrections that were made by then. Downtime is noticed late, but never dated into a closed period.
//
// Times are Unix seconds of the server's clock.
package history
