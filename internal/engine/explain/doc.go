// Package explain describes the engine's state to people, and decides nothing.
//
// It reports what one host waits for, how far a rollout is, which hosts lack its change, and which owe a
// reboot. Its forecasts play a rollout ahead with the real planner: the ETA, the earliest possible finish and
// the remaining capacity.
package explain
