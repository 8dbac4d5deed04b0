// Package tally counts which hosts have the change of a rollout: its progress, its coverage, the result
// that is stored when it finishes, and the scope that is stored when it is aborted or reverted.
// Package control stores these counts, and package explain shows them.
package tally
