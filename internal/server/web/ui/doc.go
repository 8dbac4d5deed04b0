// Package ui serves the web pages and signs people in, by one-time link or OpenID Connect.
//
// The policy form keeps the YAML as its only state: fields are read from it and written into it, so whatever
// the form does not show is kept. A Watcher keeps, in memory only, what the rollout pages show beyond the
// engine's state: samples of the risk score and events from the audit log.
package ui
