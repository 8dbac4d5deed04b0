package view

import (
	"net/url"
	"strings"

	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Fix is what can be done now for the hosts that are exposed to a CVE.
type Fix struct {
	CVE cve.ID
	// Live and Shield are set if a rollout with the CVE as its target gives some host that remedy.
	Live, Shield bool
	// Kernel is a newer release that is offered to hosts without such a remedy.
	Kernel string
	// Rollout is running on the same hosts, so that the server would refuse a new one.
	Rollout string
	// Unavailable names an exposed host that rollouts skip, for example because it is offline.
	Unavailable string

	upgrade     scope // the hosts of Kernel
	unconfirmed bool  // the CVE data does not know Kernel
	unrelated   bool  // Rollout has no fix for the CVE
	unfixable   bool  // an available host has no remedy
}

// Policy returns the default policy against a CVE.
func Policy(id cve.ID) (*policy.Policy, error) {
	return command.ParseStored("name: fix\ntarget: {cve: " + string(id) + "}\n")
}

// Summary names the best remedy, or why there is none. It is "" if no host is exposed.
func (f Fix) Summary() string {
	switch {
	case f.Live && f.Shield:
		return "Live patch or shield"
	case f.Live:
		return "Live patch"
	case f.Shield:
		return "Shield"
	case f.Kernel != "":
		return "Kernel " + f.Kernel
	case f.unfixable:
		return "None available"
	case f.Unavailable != "":
		return "Rollouts skip the exposed hosts"
	}
	return ""
}

// Note qualifies Summary. fixedIn is the upstream release with the fix, if there is one.
func (f Fix) Note(fixedIn string) string {
	byTarget := f.Live || f.Shield
	switch {
	case !byTarget && f.unconfirmed:
		return "if it includes " + fixedIn
	case byTarget && f.Kernel != "", (byTarget || f.Kernel != "") && f.unfixable:
		return "for some of the hosts"
	case f.unfixable && fixedIn != "":
		return "fixed upstream in " + fixedIn
	}
	return ""
}

// Action is a link to the next step. Prepares is set if it leads to the form for a rollout.
type Action struct {
	Label, URL string
	Prepares   bool
}

// Action returns the next step for the hosts that a selector matches, or nil if there is none.
func (f Fix) Action(selector string) *Action {
	prepare := func(label string, query url.Values, terms ...string) *Action {
		if all := strings.Trim(selector+","+strings.Join(terms, ","), ","); all != "" {
			query.Set("select", all)
		}
		return &Action{label, "/new?" + query.Encode(), true}
	}
	switch id := string(f.CVE); {
	case f.Rollout != "" && f.unrelated:
		return &Action{Label: "Stuck behind " + f.Rollout, URL: "/rollouts/" + f.Rollout}
	case f.Rollout != "":
		return &Action{Label: "Wait for " + f.Rollout, URL: "/rollouts/" + f.Rollout}
	case f.Live:
		return prepare("Patch", url.Values{"cve": {id}})
	case f.Shield:
		return prepare("Shield", url.Values{"cve": {id}})
	case f.Kernel != "":
		return prepare("Upgrade kernel", url.Values{string(policy.Kernel): {wire.Latest}, "name": {id}, "reason": {"Fix " + id}}, f.upgrade.terms()...)
	case f.Unavailable != "" && !f.unfixable:
		return &Action{Label: "View " + f.Unavailable, URL: "/hosts/" + url.PathEscape(f.Unavailable)}
	}
	return nil
}

// terms returns the selector terms of the platform. Hosts report it, so it may be empty or invalid.
func (s scope) terms() (terms []string) {
	for _, fact := range [][2]string{{"host.os", s.os}, {"host.release", s.release}} {
		term := fact[0] + "=" + fact[1]
		if sel, err := fleet.ParseSelector(term); err == nil && fact[1] != "" && len(sel.Terms()) == 1 {
			terms = append(terms, term)
		}
	}
	return terms
}
