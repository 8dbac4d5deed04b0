// Package outbound is the HTTP client for the services that the server calls: Prometheus,
// Alertmanager, feeds and webhooks. It adds headers, a bearer token and TLS settings to requests, and
// keeps the secrets among them out of error messages.
package outbound
