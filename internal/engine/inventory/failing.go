package inventory

import "time"

// Failing reports whether a quorum must count the host as down, even if it is still in rotation.
func (h *HostStatus) Failing(now time.Time) bool { return h.Failure(now) != "" }

// Failure returns why the host is Failing, or "".
func (h *HostStatus) Failure(now time.Time) string {
	switch {
	case h.QuietFor(OfflineAfter, now):
		return "offline"
	case h.Report.Going != "":
		return "shutting down"
	}
	return ""
}
