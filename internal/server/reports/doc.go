// Package reports keeps the fleet's history in the store, and calculates reports from it.
//
// The event loop only records. A Service calculates reports from snapshots, in the caller's goroutine. The
// CLI and the web UI share the code that reads a query and renders a Document as text, CSV or HTML, so both
// give the same files.
//
// A Journal answers how long each host was exposed to any CVE. It stores each change of a host's kernel, live
// patches, shields or pending security updates once, however many CVEs that concerns, and derives a CVE's
// history on request. Memory holds a few words per host, and the open fixes that hosts share. It is the only
// record of exposure: what earlier releases kept in the rollout log is imported. A Survey gives the present part of it.
package reports
