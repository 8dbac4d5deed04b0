// Package store keeps what afloat must not lose in NATS with JetStream: the rollout log, the catalog, the
// hosts, the join tokens, the audit chain, the archive of finished rollouts, and the leader's lease and
// epoch.
//
// Every write is conditional, so a second writer gets ErrConflict. A History reads and appends to the rollout
// log for one leader, and detects a later leader.
package store
