// Package attention makes the one list of what needs an operator. It is pure.
//
// The table in kinds.go has each kind of alert once. The other files word the alerts, and state their causes;
// package standing does so for the fixes that hosts lack. Complete orders the alerts and groups them into items.
// Status, pages, metrics, notifications and Alertmanager show that list or a part of it.
package attention
