// Package httpapi serves the JSON API.
//
// Operators use it on the unix socket, where the peer's uid decides the role, and over HTTPS with an API key.
// Hosts use it over HTTPS to join, renew their identity, download bundles and take a FleetLock. All HTTP
// handlers read requests and write errors through httpjson.go.
package httpapi
