// Package command turns a request into a log record, or refuses it with a reason and the next step.
//
// Do handles an operator's commands. A Scheduler starts the runs of stored policies. A run is an ordinary
// rollout, and the record that starts it also marks its scheduled time as handled, so a crash can delay a run
// but not repeat it.
package command
