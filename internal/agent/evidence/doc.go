// Package evidence decides what the looks at a host mean. It is pure, and the agent and the simulator share it.
//
// The caller observes. It records the host before a change, looks again afterwards, and describes each thing
// that worked and now fails as a verdict.Observation. Two functions then weigh those observations:
//
//   - Verification.Judge gives the result of the health checks, while the host is still out of rotation.
//   - Watch.AfterLook gives the troubles of a host that is back in rotation.
//
// Package converge acts on both results, and model/verdict says what they prove about an update.
//
// A new way to see that something works is a checker in host/probe, which returns the readings of model/signals.
// The rules here then apply to it: the time limits, the second sighting, and the doubt while someone else has stopped a service.
package evidence

import "time"

// DefaultWithin is the default of the setting verify-within.
const DefaultWithin = 10 * time.Minute

// Settings are the facts about a host that the rules depend on.
type Settings struct {
	// Within is how long the health checks may fail after an action.
	Within time.Duration
	// Reconnect is how long an agent that has just started may take to reach the server. Zero means a minute, or Within if that is shorter.
	Reconnect time.Duration
	// Proven is how long an update must work in rotation until it is stable.
	Proven time.Duration
	// Lone is set during a local order. No server then holds a rollout while the evidence is unclear.
	Lone bool
	// Drains is set if the host can leave rotation, so that waiting costs its clients nothing.
	Drains bool
}
