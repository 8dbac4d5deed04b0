package metrics

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Enrolled is a host's registration. Nothing in it comes from the host's reports.
type Enrolled struct {
	ID     fleet.HostID
	Name   string
	Labels fleet.Labels
}

// addresses returns what the host is called in alerts. Unlike the gate, it guesses no domain and
// asks no DNS: a wrong guess there holds a rollout, but here it would hide another machine's outage.
func (h Enrolled) addresses(rule policy.Silence) []string {
	if value := h.Labels[rule.By]; value != "" {
		return []string{address(value)}
	}
	name := address(h.Name)
	if name == "" || isIP(name) { // the host chose its name, and the address may be anyone's
		return nil
	}
	if rule.Domain == "" {
		return []string{name}
	}
	name = strings.TrimSuffix(name, "."+rule.Domain)
	return []string{name, name + "." + rule.Domain}
}

// Scope builds the matchers of one policy's silences.
type Scope struct {
	rule      policy.Silence
	unmanaged Unmanaged
	hosts     map[string]int // how many have each address
}

// NewScope indexes the addresses of all enrolled hosts. The rule has one label.
func NewScope(rule policy.Silence, all []Enrolled, unmanaged Unmanaged) *Scope {
	s := &Scope{rule, unmanaged, make(map[string]int, len(all))}
	for _, h := range all {
		names := append(h.addresses(rule), address(h.Name), address(h.Labels[LabelInstance]))
		names = append(names, shortForms(address(h.Name))...)
		slices.Sort(names)
		for _, name := range slices.Compact(names) {
			s.hosts[name]++
		}
	}
	return s
}

// Unique reports whether the host has addresses, and no other known machine has one of them.
func (s *Scope) Unique(h Enrolled) bool {
	all := h.addresses(s.rule)
	return len(all) > 0 && !slices.ContainsFunc(all, func(name string) bool {
		ip, _ := netip.ParseAddr(name) // a name gives the zero address
		return name == "" || name == "localhost" || ip.IsLoopback() || s.hosts[name] > 1 || h.Labels[s.rule.By] == "" && s.unmanaged.contains(name)
	})
}

// NotUnique describes the hosts for which Unique is false.
func NotUnique(names []string, label string) string {
	return fmt.Sprintf(`cannot silence the alerts of %s: the name or address may also be another machine's; run "afloat host label HOST %s=ADDRESS"`,
		humanize.List(names, 3, len(names)), label)
}

// matcher matches the host's addresses with any scheme, port and path. Alertmanager anchors it.
func (s *Scope) matcher(h Enrolled) silenceMatcher {
	var forms []string
	for _, name := range h.addresses(s.rule) {
		if quoted := regexp.QuoteMeta(name); strings.Contains(name, ":") {
			forms = append(forms, quoted, `\[`+quoted+`\](:\d+)?`) // without brackets, a port would make it another IPv6 address
		} else {
			forms = append(forms, quoted+`\.?(:\d+)?`)
		}
	}
	return silenceMatcher{Name: s.rule.By, Value: `(?i)(\w+://)?(` + strings.Join(forms, "|") + `)(/.*)?`, IsRegex: true}
}
