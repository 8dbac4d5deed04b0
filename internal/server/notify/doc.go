// Package notify sends notifications about rollouts to people and paging services.
//
// A Message is made from the audit trail, so that each is sent once. A Notifier decides what to send and
// when, and retries. A Channel delivers to one destination.
package notify
