package policy

import (
	"cmp"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/syntax"
)

// Silence says how a drained host's alerts are silenced in Alertmanager. It is zero if they are not.
type Silence struct {
	// Limit is the longest that one drain is silenced, and Grace how long a silence outlasts its drain.
	Limit, Grace time.Duration
	// By has the alert labels that name the host, separated by commas. Domain is what they may add to its name.
	By, Domain string
}

// Enabled reports whether the policy silences alerts.
func (s Silence) Enabled() bool { return s.Limit > 0 }

// PerLabel returns one rule for each label of By. Each needs a silence of its own, because a silence
// matches only the alerts that have all its labels.
func (s Silence) PerLabel() (rules []Silence) {
	for label := range strings.SplitSeq(s.By, ",") {
		s.By = label
		rules = append(rules, s)
	}
	return rules
}

const (
	maxSilenceLabels    = 8
	maxSilence          = 24 * time.Hour
	defaultSilenceGrace = 2 * time.Minute
)

var (
	alertLabelPattern = lazy.Regexp(`^[a-zA-Z_][a-zA-Z0-9_]{0,127}$`)
	domainPattern     = lazy.Regexp(`^[a-z0-9-]{1,63}(\.[a-z0-9-]{1,63}){0,10}$`)
)

type rawSilence struct {
	Limit  text     `yaml:"limit" doc:"time after which the silence expires, so that a host that has not returned pages: '1m' to '24h'. Required"`
	Grace  text     `yaml:"grace" doc:"time that alerts get to resolve after the host's return, within the limit. Default: '2m'"`
	By     rawValue `yaml:"by" doc:"alert label that names the host, or a list of up to 8. A label's value is the host's label of the same name, or else the host's name. Default: 'instance'"`
	Domain text     `yaml:"domain" doc:"domain that alerts add to a host's name, such as 'example.org'"`
	start  text
}

// UnmarshalNode implements syntax.Unmarshaler. It keeps the position, so that an empty mapping can be refused.
func (r *rawSilence) UnmarshalNode(n *syntax.Node) error {
	type fields rawSilence
	r.start.at = &n.Position
	if n.Kind == syntax.Scalar {
		return n.Errorf(`expected fields, as in "silence: {limit: 30m}"; without the key, nothing is silenced`)
	}
	return syntax.Decode(n, (*fields)(r))
}

func (p *Policy) readSilence(d *document) (err error) {
	r, s := d.Silence, &p.Silence
	if r.start.at == nil && r.Limit.s == "" { // the decoder of stored policies does not set start
		return nil
	}
	if s.Limit, err = r.Limit.duration(0); err != nil {
		return err
	}
	if s.Grace, err = r.Grace.duration(min(defaultSilenceGrace, s.Limit)); err != nil {
		return err
	}
	s.By, s.Domain = cmp.Or(r.By.s, "instance"), strings.ToLower(r.Domain.s)
	switch {
	case r.Limit.s == "":
		return r.start.errorf("silence needs a limit, such as 30m, after which a host that has not returned pages")
	case s.Limit < time.Minute || s.Limit > maxSilence:
		return r.Limit.errorf("silence.limit %q: expected 1m to 24h", r.Limit.s)
	case s.Grace > s.Limit:
		return r.Grace.errorf("silence.grace %q is longer than silence.limit", r.Grace.s)
	case len(r.By.items) > maxSilenceLabels:
		return r.By.errorf("silence.by has %d labels (limit: %d)", len(r.By.items), maxSilenceLabels)
	case s.Domain != "" && !domainPattern().MatchString(s.Domain):
		return r.Domain.errorf("silence.domain %q: expected one domain, such as example.org", r.Domain.s)
	}
	for _, label := range r.By.values() {
		isDefault := r.By.items == nil && label.s == ""
		if !isDefault && !alertLabelPattern().MatchString(label.s) {
			return label.errorf("silence.by %q: expected the name of one alert label, such as instance, or a list, such as [instance, node]", label.s)
		}
	}
	return nil
}
