package state

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/engine/rollout"
)

// The verbs of acceptances.
const (
	Accept             Verb = "accept"
	WithdrawAcceptance Verb = "withdraw-acceptance"
)

// Limits of acceptances.
const (
	// MaxAcceptances limits how many are in force at once.
	MaxAcceptances = 1000
	// MaxAcceptanceText limits the selector and each reason, in bytes.
	MaxAcceptanceText = 1000
	// An acceptance that has ended is kept for reports, for acceptanceKept or until maxAcceptancesKept are stored.
	acceptanceKept     = 731 * 24 * time.Hour
	maxAcceptancesKept = 5 * MaxAcceptances
)

// Acceptance is an operator's decision to tolerate a need for a time. It changes what is shown,
// and does not stop a policy from installing the fix.
type Acceptance struct {
	ID string `json:"id"`
	// Subject is a source package, a CVE, the name of a live patch, "reboot" or "restart". Its case is ignored.
	Subject string `json:"subject"`
	// Select is a host selector, or "" for all hosts. It was valid when it was stored.
	Select string `json:"select,omitempty"`
	Reason string `json:"reason"`
	By     string `json:"by"`
	// Confirmed is set if a second operator has confirmed it.
	Confirmed bool `json:"confirmed,omitempty"`
	// At and Until are times of the server's clock. The acceptance is in force before Until.
	At    time.Time `json:"at"`
	Until time.Time `json:"until"`
}

// Replaces reports whether a takes the place of an earlier acceptance: both have the same subject and selector.
func (a Acceptance) Replaces(earlier Acceptance) bool {
	return strings.EqualFold(a.Subject, earlier.Subject) && a.Select == earlier.Select
}

// AcceptanceEntry is a stored acceptance, which may have ended.
type AcceptanceEntry struct {
	Acceptance
	Withdrawn AcceptanceWithdrawal `json:"withdrawn,omitzero"`
}

// AcceptanceWithdrawal is the early end of an acceptance.
type AcceptanceWithdrawal struct {
	At     time.Time `json:"at"`
	By     string    `json:"by"`
	Reason string    `json:"reason,omitempty"`
}

// Ends returns when the acceptance was withdrawn, or else when it expires.
func (e AcceptanceEntry) Ends() time.Time {
	if e.Withdrawn.At.IsZero() {
		return e.Until
	}
	return e.Withdrawn.At
}

// InForce reports whether the acceptance has neither been withdrawn nor expired by now.
func (e AcceptanceEntry) InForce(now time.Time) bool {
	return e.Withdrawn.At.IsZero() && now.Before(e.Until)
}

// acceptanceLog has the stored acceptances, oldest first. Entries is replaced, never changed, so readers may keep it.
type acceptanceLog struct {
	Entries []AcceptanceEntry `json:"entries,omitempty"`
	Issued  int               `json:"issued,omitempty"` // counts the pruned ones too
}

// Acceptances returns a copy of the acceptances that were in force at the last record, oldest
// first. Some may have expired since.
func (s *State) Acceptances() (out []Acceptance) {
	for _, e := range s.accepted.Entries {
		if e.InForce(s.at) {
			out = append(out, e.Acceptance)
		}
	}
	return out
}

// AcceptanceHistory returns all stored acceptances, oldest first. The caller may keep the list, but must not change it.
func (s *State) AcceptanceHistory() []AcceptanceEntry { return s.accepted.Entries }

// NextAcceptanceID returns the ID of the next acceptance.
func (s *State) NextAcceptanceID() string { return fmt.Sprintf("a%d", s.accepted.Issued+1) }

func (s *State) applyAcceptance(c Command, now time.Time) error {
	a := c.Acceptance
	if a == nil {
		return fmt.Errorf("command %s without an acceptance: %w", c.Verb, rollout.ErrIllegal)
	}
	entries := append(make([]AcceptanceEntry, 0, len(s.accepted.Entries)+1), s.accepted.Entries...)
	for i, e := range entries {
		switch {
		case !e.InForce(now):
		case c.Verb == WithdrawAcceptance && e.ID == a.ID:
			entries[i].Withdrawn = AcceptanceWithdrawal{now, c.By, c.Reason}
		case c.Verb == Accept && a.Replaces(e.Acceptance):
			entries[i].Withdrawn = AcceptanceWithdrawal{now, c.By, "replaced by " + a.ID}
		}
	}
	if c.Verb == Accept {
		entries = append(entries, AcceptanceEntry{Acceptance: *a})
		s.accepted.Issued++
	}
	s.accepted.Entries = pruneAcceptances(entries, now)
	return nil
}

// pruneAcceptances removes the entries that ended long ago, and the oldest ended ones beyond the limit.
func pruneAcceptances(entries []AcceptanceEntry, now time.Time) []AcceptanceEntry {
	entries = slices.DeleteFunc(entries, func(e AcceptanceEntry) bool { return now.Sub(e.Ends()) > acceptanceKept })
	excess := len(entries) - maxAcceptancesKept
	return slices.DeleteFunc(entries, func(e AcceptanceEntry) bool {
		if excess <= 0 || e.InForce(now) {
			return false
		}
		excess--
		return true
	})
}
