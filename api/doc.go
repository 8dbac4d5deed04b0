// Package api defines the requests and responses of afloat's HTTP API. It depends only on the
// standard library.
//
// JSON field names and values never change, but a newer server may add fields and enumeration
// values. Handle values that you do not know. Fields described as text are written for people
// and may be reworded in any release, so do not parse them.
package api
