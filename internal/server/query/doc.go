// Package query answers what operators ask about the present: hosts, rollouts, needs, policies and the audit log.
//
// It gets a loop.Reader, so it can change nothing. Its only state is caches. Lists are limited to the
// scope of the request's context; Audit, Selects, StoredPolicies and WithCopy are not.
package query
