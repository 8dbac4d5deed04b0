package view

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/exposure"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/needs"
	"github.com/afloat-project/afloat/internal/model/advisory"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/standing"
)

// Host is what the event loop copies of one host. Its maps and slices never change.
type Host struct {
	ID     fleet.HostID
	Name   string
	Labels fleet.Labels // with facts
	Seen   time.Time    // on the wall clock; zero for never

	Offline, Observing, Quarantined, Ephemeral, Paused bool

	Live     string // names of its live patches, "" for none
	Kernel   kernel.ID
	Modules  wire.Modules
	Fixed    []string // CVEs that its live patches fix
	Shielded []string // modules that a shield blocks
	Vendor   *wire.Vendor
	List     inventory.DatedList // of pending updates
	// Stale is set if List may lack updates.
	Stale bool
}

// Row is a host in a snapshot.
type Row struct {
	ID     fleet.HostID
	Name   string
	Labels fleet.Labels // with facts
	Seen   time.Time
	Live   string
	*System
	Updates *Updates
	// Exposure has the CVEs of its packages. It may be nil.
	Exposure *exposure.Host

	Condition api.Condition
	Standing  api.Standing
	Needs     []needs.Need // shared with other hosts

	Offline, Observing, Quarantined, Ephemeral, Paused bool
	NeedsReboot, NeedsRestart, Overdue                 bool
	// Ambiguous is set if the name cannot stand for the host in a URL, as when another host has it too.
	Ambiguous bool

	text string // what a search looks at: lower-case values, one on each line
	rank int32  // the position in the order of names
}

// Updates are the pending package updates of the hosts that share a list.
type Updates struct {
	Known           bool
	Count, Security int
	Severity        string // the worst of the security updates, if known
	list            inventory.DatedList
}

// OS returns the distribution and its release, or "" if the agent does not report them.
func (r *Row) OS() string {
	name, _ := r.Labels.Fact("host.os")
	release, _ := r.Labels.Fact("host.release")
	return strings.TrimSpace(name + " " + release)
}

// Agent returns the agent's version, or "" if it is unknown.
func (r *Row) Agent() string {
	version, _ := r.Labels.Fact("host.agent")
	return version
}

// Snapshot is the fleet at one time. It never changes.
type Snapshot struct {
	rows       []*Row // by name
	advisories *advisory.Data
	cves       *cve.Data
	systems    map[string]*System
	openCases  map[kernel.ID][]cve.Case
	shares     [traitCount][]api.HostCount
}

// Builder makes a snapshot from hosts that arrive in parts.
type Builder struct {
	rows    []*Row
	systems map[string]*System
	lists   map[*packages.List]*Updates
	buffer  []byte
}

// NewBuilder returns an empty builder.
func NewBuilder() *Builder {
	return &Builder{systems: map[string]*System{}, lists: map[*packages.List]*Updates{}}
}

// Add adds hosts. It does not keep the slice.
func (b *Builder) Add(hosts []Host) {
	rows := make([]Row, len(hosts))
	for i := range hosts {
		h := &hosts[i]
		if h.Stale && h.List.List != nil && len(h.List.Updates) == 0 { // it is unknown, not up to date
			h.List = inventory.DatedList{}
		}
		pending := b.lists[h.List.List]
		if pending == nil {
			pending = &Updates{Known: h.List.List != nil, list: h.List}
			b.lists[h.List.List] = pending
		}
		rows[i] = Row{
			ID: h.ID, Name: h.Name, Labels: h.Labels, Seen: h.Seen, Live: h.Live, System: b.system(h), Updates: pending,
			Offline: h.Offline, Observing: h.Observing, Quarantined: h.Quarantined, Ephemeral: h.Ephemeral, Paused: h.Paused, Condition: api.ConditionUnknown, Standing: api.StandingUnknown,
		}
		rows[i].text = b.searchText(h)
		b.rows = append(b.rows, &rows[i])
	}
}

func (b *Builder) searchText(h *Host) string {
	text := b.buffer[:0]
	add := func(value string) {
		if value != "" {
			text = append(append(text, strings.ToLower(value)...), '\n')
		}
	}
	add(h.Name)
	add(h.Kernel.Release)
	add(h.Live)
	for key, value := range h.Labels.All() {
		if key != "host" && key != "host.secure-boot" && key != "host.reboot-needed" && value != h.Name && value != h.Kernel.Release {
			add(value)
		}
	}
	b.buffer = text
	return string(text)
}

// Judge gives the hosts their verdicts, which are in the same order.
func (b *Builder) Judge(verdicts []standing.Verdict) *Builder {
	for _, r := range b.rows {
		if len(verdicts) == 0 || verdicts[0].ID != r.ID {
			continue
		}
		v := verdicts[0]
		r.Condition, r.NeedsReboot, r.NeedsRestart, verdicts = v.Condition, v.NeedsReboot, v.NeedsRestart, verdicts[1:]
		r.Needs, r.Standing = v.Needs, v.Standing
		for i := range v.Needs {
			r.Overdue = r.Overdue || v.Needs[i].Overdue
		}
	}
	return b
}

// Snapshot finishes the builder. It reuses the CVE counts of previous. Any argument may be nil.
func (b *Builder) Snapshot(advisories *advisory.Data, cves *cve.Data, previous *Snapshot) *Snapshot {
	s := &Snapshot{rows: b.rows, advisories: advisories, cves: cves, systems: b.systems}
	slices.SortFunc(s.rows, func(a, b *Row) int {
		if order := CompareNatural(a.Name, b.Name); order != 0 {
			return order
		}
		return cmp.Compare(a.ID, b.ID)
	})
	for i, r := range s.rows {
		r.rank, r.Ambiguous = int32(i), strings.Trim(r.Name, ".") == ""
		if i > 0 && s.rows[i-1].Name == r.Name {
			r.Ambiguous, s.rows[i-1].Ambiguous = true, true
		}
	}
	var known []*Updates
	var lists []inventory.DatedList
	for _, u := range b.lists {
		if u.Known {
			known, lists = append(known, u), append(lists, u.list)
		}
	}
	for i, counts := range standing.CountLists(lists, advisories) {
		known[i].Count, known[i].Security, known[i].Severity = counts.Updates, counts.SecurityUpdates, counts.Severity
	}
	s.countCVEs(previous)
	s.countShares()
	return s
}

// Len returns the number of hosts.
func (s *Snapshot) Len() int { return len(s.rows) }

// Names returns the name of each host.
func (s *Snapshot) Names() []string {
	names := make([]string, len(s.rows))
	for i, r := range s.rows {
		names[i] = r.Name
	}
	return names
}

// Labels returns the labels and facts of each host.
func (s *Snapshot) Labels() []fleet.Labels {
	labels := make([]fleet.Labels, len(s.rows))
	for i, r := range s.rows {
		labels[i] = r.Labels
	}
	return labels
}

// Find returns the host with an ID, or else the only host with that name, or nil.
func (s *Snapshot) Find(key string) (found *Row) {
	for _, r := range s.rows {
		if string(r.ID) == key {
			return r
		}
		if r.Name == key && !r.Ambiguous {
			found = r
		}
	}
	return found
}

// Packages returns a host's pending updates, the most severe first.
func (s *Snapshot) Packages(r *Row) []api.PendingPackage {
	if !r.Updates.Known {
		return nil
	}
	return standing.PackagesOf(r.Updates.list, s.advisories)
}

// Held counts the pending updates that no rollout can install, because the host holds or has blocked them.
func (u *Updates) Held() (n int) {
	for i := 0; u.list.List != nil && i < len(u.list.Updates); i++ {
		if u.list.Updates[i].Held {
			n++
		}
	}
	return n
}
