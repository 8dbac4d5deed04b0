// Package server is the event loop, which turns hosts' reports into their desired state.
//
// It loads the state (load.go), takes a message (owner.go), decides and stores the decision (turn.go), and only
// then signs new orders and wakes the hosts concerned (orders.go). Everything durable is in the store, and the
// memory is rebuilt from it at each start.
//
// Whatever has state and rules of its own is a subsystem in a package below this one. Those reach the loop
// through package loop. services.go opens them.
package server
