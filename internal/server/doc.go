// Package server turns hosts' reports into their desired state.
//
// Reports and commands go to one goroutine, the event loop. It decides (engine/control), stores the decision,
// and only then signs new orders and notifies the hosts concerned. Everything durable is in the store, and
// the memory is rebuilt from it at each start.
//
// Hosts share the parts of their reports that are equal (intern.go). Kernel logs that hosts send with
// netconsole arrive here too (console.go).
package server
