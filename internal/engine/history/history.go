package history

import (
	"encoding/json"
	"math"
	"unique"

	"github.com/afloat-project/afloat/internal/model/fleet"
)

const (
	// KeptDays is the number of finished days that are kept. Days on which no server ran do not count.
	KeptDays = 400
	// DaySeconds is the length of a UTC day.
	DaySeconds = 24 * 60 * 60
	// Open is the end of something that is still in progress.
	Open = math.MaxInt64

	// ClosesAfter is how many seconds after its end a period is closed. By then, a silent host has been
	// missed and the history has been saved.
	ClosesAfter = 10 * 60

	// MaxNames is the number of fixes that an interval names.
	MaxNames = 50

	maxPerDay      = 96 // intervals of one member; further ones are merged
	maxRelabels    = 8  // of one host in a day
	maxStopsPerDay = 100
	maxBudgets     = 200
	maxCVEs        = 256
	maxNote        = 300 // characters
	maxNamesBytes  = 2000
)

// Kind says what an Interval is. The values are stored.
type Kind uint8

// The kinds of interval.
const (
	OutByAfloat   Kind = iota + 1 // drained, offline or failing its health checks because of a rollout
	OutByOther                    // drained by somebody else
	Offline                       // for another reason than a rollout
	Patched                       // needed fixes until it received them
	Needed                        // needs fixes, or did until they were withdrawn or rated anew
	LivePatched                   // completed a live patch; has no length
	RebootDebt                    // owed a reboot
	ListUnknown                   // it was offline, or had no current list of updates
	ShortReboot                   // rebooted by kexec or softly, and saved Value seconds; has no length
	UntimedReboot                 // the same, but the saving is unknown
	Restarted                     // completed an order, and Note says what became of its services; has no length
)

// Down reports whether a host is out of rotation during an interval of this kind.
func (k Kind) Down() bool { return k >= OutByAfloat && k <= Offline }

// Interval is a period in which something was true of a member: from From up to, but not including, Until.
type Interval struct {
	Member   int      `json:"member"`
	Kind     Kind     `json:"kind"`
	Severity Severity `json:"severity,omitempty"`
	From     int64    `json:"from"`
	Until    int64    `json:"until"`
	// Since is when the need or the debt began. It is before From if the fix was rated anew or
	// the host was relabelled in between.
	Since int64 `json:"since"`
	// Count is the number of fixes, or of live patches.
	Count int `json:"count,omitempty"`
	// Value is the deadline of a reboot debt, or the seconds that a reboot would have taken. 0 means none.
	// For a retraction, and for fixes that a revert has corrected, it is the time of the revert.
	Value int64 `json:"value,omitempty"`
	// Note names the oldest fix, the action or the rollout.
	Note string `json:"note,omitempty"`
	// Names has a line for each of its first fixes, all of which have the same Since. It is set while
	// they are needed, and afterwards only if they were past their Deadline.
	Names string `json:"-"`
}

// Member is a host during a time in which its name and labels did not change. A recorder never
// changes a member that a snapshot shares.
type Member struct {
	Host    fleet.HostID `json:"host"`
	Name    string       `json:"name"`
	Profile Profile      `json:"-"`
	From    int64        `json:"from"`
	Until   int64        `json:"until"`

	// Down is 0 while the host is in rotation. Changed is when Down last changed.
	Down    Kind   `json:"down,omitempty"`
	Changed int64  `json:"changed"`
	Detail  string `json:"detail,omitempty"`
	// Debt is the reboot debt in progress, if any.
	Debt *Interval `json:"debt,omitempty"`
	// Unknown is since when it has been offline or without a current list of updates, or 0.
	Unknown int64 `json:"unknown,omitempty"`
	// Pending is since when installed updates have waited for a reboot or a restart, or 0.
	Pending int64 `json:"pending,omitempty"`
	// Evidence is explained at Recorder.SetNeeds. Live patches applied up to Counted are recorded.
	Evidence uint32 `json:"evidence,omitempty"`
	Counted  int64  `json:"counted,omitempty"`
	// Kernel and PriorKernel are checksums of the running kernel, which it booted at KernelSince, and of the one before.
	Kernel      uint32 `json:"kernel,omitempty"`
	PriorKernel uint32 `json:"prior_kernel,omitempty"`
	KernelSince int64  `json:"kernel_since,omitempty"`
	// Boot is a checksum of the last boot in which it ran the last of patches, or 0 if it has left that patch behind.
	Boot uint32 `json:"boot,omitempty"`
	// Rebooted is a checksum of the nonce of its last recorded reboot. FirmwareS is how many seconds its last firmware reboot took, or 0.
	Rebooted  uint32 `json:"rebooted,omitempty"`
	FirmwareS int32  `json:"firmware_s,omitempty"`
	// made is the number of snapshots that were taken before this copy was made.
	made uint32
	// Unhealthy is the generation for which it reported failed health checks, or 0 once that is over.
	Unhealthy uint64 `json:"unhealthy,omitempty"`
	// Today is the number of its intervals in the current day. Overflow has those beyond the limit, merged.
	Today    int        `json:"today,omitempty"`
	Overflow []Interval `json:"overflow,omitempty"`
	// Relabelled counts the host's changes of labels in the current day.
	Relabelled int `json:"relabelled,omitempty"`

	needs   Needs
	batches []batch // divide needs by age and severity, the oldest first
	// receipts and patches are what a revert can take back, the oldest first.
	receipts []receipt
	patches  []livePatch
}

// Profile is a host's labels and recorded facts, without its name and ID. Similar hosts share one.
type Profile struct{ text unique.Handle[string] }

// profileOf uses kept as its scratch space. A new map for each host would leave a hole beside each member in the heap.
func profileOf(labels, kept fleet.Labels) Profile {
	clear(kept)
	for key, value := range labels.All() {
		if _, labelled := labels[key]; key != "name" && key != "host" && (labelled || fleet.StableFact(key)) {
			kept[key] = value
		}
	}
	text, _ := json.Marshal(kept) // strings always encode, in the order of their keys
	return Profile{unique.Make(string(text))}
}

// Labels returns a new map with the profile's labels.
func (p Profile) Labels() fleet.Labels {
	labels := fleet.Labels{}
	_ = json.Unmarshal([]byte(p.text.Value()), &labels) // profileOf wrote it, or Decode checked it
	return labels
}

// Gap is a time in which no server recorded.
type Gap struct {
	From  int64 `json:"from"`
	Until int64 `json:"until"`
}

// Stop is the gate's decision to hold or revert a rollout.
type Stop struct {
	At       int64  `json:"at"`
	Rollout  string `json:"rollout"`
	Reverted bool   `json:"reverted,omitempty"`
	Reason   string `json:"reason"`
	Select   string `json:"select,omitempty"`
}

// Budget defines the groups of a policy's budget.
type Budget struct {
	Name    string `json:"name"`
	Select  string `json:"select,omitempty"`
	GroupBy string `json:"group_by,omitempty"`
	Quorum  bool   `json:"quorum,omitempty"`
}

// UsedBudget is a budget with the times at which a rollout first and last used it.
type UsedBudget struct {
	Budget
	First int64 `json:"first"`
	Last  int64 `json:"last"`
}
