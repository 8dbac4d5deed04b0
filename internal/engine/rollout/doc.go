// Package rollout is the state machine of one rollout: the phases of its hosts
// and of itself, its waves, and what they have shown. Step takes an event and
// changes the state, or says why the event cannot be; it decides nothing.
// Events are what the store keeps: the same events give the same state.
package rollout
