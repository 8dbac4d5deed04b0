// Package identity decides who belongs to the fleet: it lets hosts join, renew and return, revokes and removes them,
// and keeps join tokens, API keys and the server's own keys.
//
// It runs beside the event loop. Each change is audited and stored first, and then passed to the loop's contact.Roster.
// Package enrol has the formats and the cryptography.
package identity
