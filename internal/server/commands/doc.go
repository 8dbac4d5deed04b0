// Package commands carries out what operators order for rollouts, policies, blocks and approvals.
// It audits each order, and submits it to the event loop, which decides on it and stores the record.
package commands
