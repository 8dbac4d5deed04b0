// Package contact owns what the server knows of each host outside the engine: its registration, when it was
// last heard, which machines use its identity, and whether its last report is stored.
//
// A Roster takes in reports, heartbeats and changed registrations, and keeps the engine's inventory in step. Its
// Directory is the part that queries get. Both belong to the event loop. Hosts share the parts of their reports
// that are equal (intern.go). Kernel logs that hosts send with netconsole arrive here too (console.go).
package contact
