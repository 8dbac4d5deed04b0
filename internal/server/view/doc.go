// Package view turns the engine's state into what the API, the CLI and the pages show. It stores nothing, and
// its results share no mutable state with the event loop.
//
// It has the fleet's summary, the host list, a rollout's page, the preview of a policy before it
// starts, and the remedies for each kernel CVE. The event loop copies the hosts in parts, and the
// results are built from the copy.
//
// Cache keeps the answers that are slow to compute: pages, forecasts and the counts behind the metrics.
//
// It also converts the engine's and the model's types to their counterparts in package api, which may not
// import them. Both sides encode to the same JSON, and the tests fail if a field or value is added to only
// one. A converted value shares maps and string slices with its source.
package view
