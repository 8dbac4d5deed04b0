package api

import "time"

// Now says whether all is well, and what goes on.
type Now struct {
	Status
	Fleet   Fleet     `json:"fleet"`
	Needs   []Need    `json:"needs"`   // what a person has to look at, the gravest first
	Running []Rollout `json:"running"` // what goes on by itself
	At      time.Time `json:"at"`
}

// Need is one thing that goes on only when a person has done something.
type Need struct {
	Text string `json:"text"`
	// Do is the command that shows more, or settles it.
	Do      string `json:"do"`
	Rollout string `json:"rollout,omitempty"`
	Host    string `json:"host,omitempty"` // by name
	// Held is the rollout if it waits for a word, for the page that has the buttons.
	Held *Rollout `json:"-"`
}

// Fleet is all hosts in a few numbers.
type Fleet struct {
	Hosts     int `json:"hosts"`
	Silent    int `json:"silent"`
	Observing int `json:"observing"` // they report and do not act
	// Unheard are the first of the silent, by name.
	Unheard     []string      `json:"unheard,omitempty"`
	Quarantined []Quarantined `json:"quarantined,omitempty"`
	// Harmed counts the hosts whose kernel has had a fault since it booted, and goes on;
	// HarmedNames are the first of them.
	Harmed      int      `json:"harmed,omitempty"`
	HarmedNames []string `json:"harmed_names,omitempty"`
	Kernels     []Share  `json:"kernels"` // the most hosts first
	Live        []Share  `json:"live"`
}

// Quarantined is a host that is admitted to nothing, as it has failed again and again.
type Quarantined struct {
	Name string `json:"name"`
	Why  string `json:"why"`
}

// Share is how many hosts have one thing.
type Share struct {
	What  string `json:"what"`
	Hosts int    `json:"hosts"`
}

// Spread is where in the fleet a rollout has got to.
type Spread struct {
	By     string        `json:"by"`     // the label whose values the groups are
	Labels []string      `json:"labels"` // others to choose from
	Groups []SpreadGroup `json:"groups"`
}

// SpreadGroup is the hosts with one value of the label.
type SpreadGroup struct {
	Value  string         `json:"value"`
	Hosts  int            `json:"hosts"`
	Phases map[string]int `json:"phases"`
	// Cells are the hosts one by one, nil where there are too many to tell apart.
	Cells []Cell `json:"cells,omitempty"`
}

// Cell is one host in a picture.
type Cell struct {
	Name  string `json:"name"`
	Phase string `json:"phase"`
}

// HostPage is a part of the hosts that match, by their names.
type HostPage struct {
	Total  int     `json:"total"`            // that match
	Groups []Share `json:"groups,omitempty"` // by the values of a label, if one was named
	Hosts  []Host  `json:"hosts"`
}
