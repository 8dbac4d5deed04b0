// Package api is the Go client for afloat's HTTP API, with the types of all requests and
// responses. It depends only on the standard library.
//
// [NewSocketClient] connects to a server on the same machine, and [NewHTTPSClient] to a remote
// one. Each operation is a method of [Client]. If the server rejects a request, the error is a
// [*StatusError]. If it cannot be reached, the error is a [*ConnectionError].
//
// JSON field names and values never change, but a newer server may add fields and enumeration
// values. Handle values that you do not know. Fields described as text are written for people
// and may be reworded in any release, so do not parse them.
package api
