package policy

import (
	"cmp"
	"errors"
	"time"

	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Fix describes a rollout that "afloat fix" has started. The limits that it inherits are among the policy's Budgets.
type Fix struct {
	// Subject is the CVE, advisory or package, in its usual spelling.
	Subject string
	// Spares are the other stored policies with safeguards. Their hosts are no members, whenever they join.
	Spares []Spared
	// Within is the time that the operator has allowed, or 0.
	Within time.Duration
}

// Spared is a stored policy as it was when a fix started.
type Spared struct {
	Policy string
	Select fleet.Selector
}

// SparedBy returns the stored policy for which a fix leaves a host out, or "". f may be nil.
func (f *Fix) SparedBy(labels fleet.Labels) string {
	for i := 0; f != nil && i < len(f.Spares); i++ {
		if f.Spares[i].Select.Matches(labels) {
			return f.Spares[i].Policy
		}
	}
	return ""
}

// Absences says which hosts use up a budget although afloat has not taken them out of service.
type Absences int

// The values of Absences.
const (
	AbsencesCount Absences = iota // a written limit counts them all
	FewExcused                    // a stored policy's default excuses them as Policy.DownByDefault does
	AllExcused                    // no policy says anything about these hosts
)

type rawFix struct {
	Subject text          `yaml:"subject" doc:"the CVE, advisory or package that is fixed"`
	Follows []text        `yaml:"follows" doc:"list of the stored policies whose safeguards the fix has"`
	Spares  []rawSpared   `yaml:"spares" doc:"stored policies whose safeguards the fix lacks. It leaves their hosts out"`
	Within  text          `yaml:"within" doc:"time that the operator has allowed. Such a fix does not wait for the canary of a slower rollout"`
	Limits  []rawFixLimit `yaml:"limits" doc:"limits that the fix inherits. An emergency does not widen them"`
}

type rawSpared struct {
	Policy text `yaml:"policy" doc:"name of the stored policy"`
	Select text `yaml:"select" doc:"selector for its hosts"`
}

type rawFixLimit struct {
	Policy      text `yaml:"policy" doc:"stored policy that the limit comes from, if any"`
	Select      text `yaml:"select" doc:"selector for the hosts that the limit counts"`
	Unavailable text `yaml:"unavailable" doc:"that policy's 'unavailable', as written"`
	Default     text `yaml:"default" doc:"instead of 'unavailable': a limit that nobody has written, which absent hosts do not use up"`
	Rate        text `yaml:"rate" doc:"that policy's 'rate', as written"`
}

func (p *Policy) readFix(d *document) (err error) {
	r := &d.Fix
	if r.Subject.s == "" {
		if len(r.Follows)+len(r.Spares)+len(r.Limits)+len(r.Within.s) > 0 {
			return d.Name.errorf("fix needs a subject")
		}
		return nil
	}
	p.Fix = &Fix{Subject: r.Subject.s}
	for _, x := range r.Spares {
		if x.Policy.s == "" || x.Select.s == "" {
			return r.Subject.errorf("each entry of fix.spares needs a policy and a select")
		}
		hosts, err := x.Select.selector()
		if err != nil {
			return err
		}
		p.Fix.Spares = append(p.Fix.Spares, Spared{x.Policy.s, hosts})
	}
	for _, l := range r.Limits {
		b, err := l.read(r.Subject)
		if err != nil {
			return err
		}
		p.Budgets = append(p.Budgets, b)
	}
	p.Fix.Within, err = r.Within.duration(0)
	return err
}

// read keeps the facts of the selector, because the stored policy counts its hosts by them.
func (r rawFixLimit) read(subject text) (b Budget, err error) {
	amount := cmp.Or(r.Unavailable, r.Default)
	err = errors.Join(optional(r.Select, &b.Select, r.Select.selector), optional(amount, &b.Unavailable, amount.amount), optional(r.Rate, &b.Starts, r.Rate.rate))
	switch b.Name, b.Inherited = "unavailable of policy "+r.Policy.s, true; {
	case err != nil:
		return b, err
	case b.Unavailable.Zero() == b.Starts.Zero(), r.Unavailable.s != "" && r.Default.s != "":
		return b, subject.errorf("each entry of fix.limits needs one of unavailable, default and rate")
	case !b.Starts.Zero():
		b.Name = "rate of policy " + r.Policy.s
	case r.Policy.s == "":
		b.Name = "fix"
	}
	if r.Default.s != "" {
		if b.Absences = FewExcused; r.Policy.s == "" {
			b.Absences = AllExcused
		}
	}
	return b, nil
}

// Haste orders policies by how little time they have: 0 for most, then a fix with a time limit, and then an emergency.
func (p *Policy) Haste() int {
	switch {
	case p.Urgency == Emergency:
		return 2
	case p.Fix != nil && p.Fix.Within > 0:
		return 1
	}
	return 0
}
