// Package enrol gives out identities: it holds the server's own keys and CA,
// turns a one-time join token into a host's registration and user JWT, and
// renews that JWT. What is durable it keeps in a Registry, which the store implements.
package enrol
