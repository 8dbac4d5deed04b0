// Package policy reads a rollout policy into typed values.
//
// A policy is the YAML that says which hosts get which change, in what waves, under which budgets and behind
// which gate. Errors carry line and column. Nothing is ignored: an unknown field is an error, and so is one
// that this version cannot honour.
//
// The package also evaluates the calendar values of a policy (schedules, maintenance windows and freezes) and
// a feed policy's rules by severity. Reference and Schema describe the keys to people and to editors.
package policy
