package metrics

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/policy"
)

// Drain is one stay of a host out of rotation.
type Drain struct {
	Host    Enrolled
	Rollout string
	Order   string // tells the drains of one host in one rollout apart
	// Until is when a new silence would expire, by the wall clock. With the zero time, the drain only keeps one that it has.
	Until time.Time
}

// Silencer keeps one silence in Alertmanager for each drain and label. It never extends a silence, and never
// replaces one that has expired, so each ends without the server. It is not safe for concurrent use.
type Silencer struct {
	Alerts *Alerts
	// Fleet identifies this fleet among those that share the Alertmanager.
	Fleet     string
	Unmanaged Unmanaged
	// Hosts lists all enrolled hosts.
	Hosts func(context.Context) ([]Enrolled, error)

	active  map[string]silence // this fleet's, by ID; nil if unknown
	created map[string]bool    // the creators of this fleet's silences, also of expired ones
	refused map[string]bool    // by creator: the host's address is not unique
	listed  time.Time
}

const (
	// backdate keeps a silence from being pending where Alertmanager's clock is behind. Alertmanager
	// moves a start in the past to its own present.
	backdate = time.Hour
	// silenceSlack is the smallest change of a silence's end that is worth a request.
	silenceSlack = time.Second
)

// Sync silences the drains, and cuts this fleet's other silences down to their grace period. rules
// are by rollout. It sends no request while there is nothing to do.
func (s *Silencer) Sync(ctx context.Context, rules map[string]policy.Silence, drains []Drain, now func() time.Time) error {
	if len(rules)+len(s.active) == 0 || s.Alerts == nil && len(drains) == 0 {
		return nil
	}
	if s.Alerts == nil {
		return errors.New("cannot silence the alerts of drained hosts: the server has no Alertmanager URL; restart it with --alertmanager URL")
	}
	wanted := s.wanted(rules, drains)
	err := s.refresh(ctx, len(drains) > 0, now())
	if err == nil { // an Alertmanager that refuses new silences must still end the old ones
		err = cmp.Or(s.create(ctx, wanted, now()), s.release(ctx, rules, wanted, now))
	}
	if err != nil {
		s.active = nil // a request that failed may still have taken effect
		return fmt.Errorf("cannot update the silences in Alertmanager, so drained hosts may page: %w", err)
	}
	var names []string
	var label string
	for _, d := range wanted {
		if s.refused[d.creator] {
			names, label = append(names, cmp.Or(d.Host.Name, string(d.Host.ID))), d.rule.By
		}
	}
	if len(names) > 0 {
		return errors.New(NotUnique(slices.Compact(names), label))
	}
	return nil
}

// wantedSilence is the silence of one drain for one label.
type wantedSilence struct {
	Drain
	rule    policy.Silence
	creator string
}

// wanted returns the silences of the drains. The creator ends with the label if a rule has several.
func (s *Silencer) wanted(rules map[string]policy.Silence, drains []Drain) (all []wantedSilence) {
	for _, d := range drains {
		perLabel := rules[d.Rollout].PerLabel()
		for _, rule := range perLabel {
			creator := fmt.Sprintf("afloat/%s/%s/%s/%s", s.Fleet, d.Rollout, d.Host.ID, d.Order)
			if len(perLabel) > 1 {
				creator += "/" + rule.By
			}
			all = append(all, wantedSilence{d, rule, creator})
		}
	}
	return all
}

// refresh reads this fleet's silences. During drains it does so regularly, because Alertmanager
// loses recent ones in a crash.
func (s *Silencer) refresh(ctx context.Context, draining bool, now time.Time) error {
	if s.active != nil && (!draining || now.Sub(s.listed).Abs() < silenceRefresh) {
		return nil
	}
	s.active, s.created, s.refused, s.listed = map[string]silence{}, map[string]bool{}, map[string]bool{}, now
	return s.Alerts.eachSilence(ctx, nil, func(one silence) {
		if fleet, _ := one.origin(); fleet == s.Fleet {
			if s.created[one.CreatedBy] = true; one.EndsAt.After(now) {
				s.active[one.ID] = one
			}
		}
	})
}

func (s *Silencer) create(ctx context.Context, wanted []wantedSilence, now time.Time) (err error) {
	scopes := map[policy.Silence]*Scope{}
	for _, d := range wanted {
		creator, rule := d.creator, d.rule
		if s.created[creator] || s.refused[creator] || d.Until.Sub(now) < silenceSlack {
			continue
		}
		if scopes[rule] == nil {
			all, err := s.Hosts(ctx)
			if err != nil {
				return err
			}
			scopes[rule] = NewScope(rule, all, s.Unmanaged)
		}
		if !scopes[rule].Unique(d.Host) {
			s.refused[creator] = true
			continue
		}
		one := silence{Matchers: []silenceMatcher{scopes[rule].matcher(d.Host)}, StartsAt: now.Add(-backdate), EndsAt: d.Until, CreatedBy: creator,
			Comment: fmt.Sprintf("Rollout %s has drained %s. afloat ends this silence after the host's return, unless you change its creator.", d.Rollout, d.Host.Name)}
		if one.ID, err = s.Alerts.putSilence(ctx, one); err != nil {
			return err
		}
		s.active[one.ID], s.created[creator] = one, true
	}
	return nil
}

func (s *Silencer) release(ctx context.Context, rules map[string]policy.Silence, wanted []wantedSilence, now func() time.Time) error {
	drained := map[string]bool{}
	for _, d := range wanted {
		drained[d.creator] = true
	}
	for _, id := range slices.Sorted(maps.Keys(s.active)) {
		if one := s.active[id]; !drained[one.CreatedBy] {
			_, rollout := one.origin()
			if err := s.shorten(ctx, one, rules[rollout].Grace, now()); err != nil {
				return err
			}
			delete(s.active, id)
		}
	}
	return nil
}

// shorten reads the silence again first: an operator may have expired it or taken it over, and
// Alertmanager changes it in place only if it gets its own start time back.
func (s *Silencer) shorten(ctx context.Context, known silence, grace time.Duration, now time.Time) error {
	if known.EndsAt.Sub(now) < grace+silenceSlack {
		return nil
	}
	one, err := s.Alerts.getSilence(ctx, known.ID)
	if err != nil || one.CreatedBy != known.CreatedBy || one.EndsAt.Sub(now) < grace+silenceSlack {
		return err
	}
	if grace < silenceSlack {
		return s.Alerts.expireSilence(ctx, one.ID)
	}
	one.EndsAt = now.Add(grace)
	_, err = s.Alerts.putSilence(ctx, one)
	return err
}
