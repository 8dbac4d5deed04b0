// Package catalog holds what the server knows about available changes.
//
// A FeedService polls publishers' feeds beside the event loop, and adds what a verified index lists through
// the server's ordinary operations. A Set holds the publishers' withdrawal lists and key successions. An
// UpdateService stores advisories and the first-seen times of package versions. A BundleService owns the
// bundles themselves, and the kernel's CVE data.
package catalog
