// Package inventory is what is known of hosts and not decided: who is enrolled, what
// each said last and when, and which bundles the catalog has. It can be told again
// at any time.
package inventory
