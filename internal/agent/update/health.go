package update

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

const (
	// loopAge is the age below which a service that has restarted twice counts as looping.
	loopAge = 20 * time.Second
	// maxExits is how often a service may exit meanwhile, for example because what it needs is still starting.
	maxExits = 3
	// agentService restarts with its own package, and has its own way back.
	agentService = "afloat-agent.service"
)

// baseline is the state of the services before an update.
type baseline struct {
	// Down had failed, or did not stay up. They say nothing about the update.
	Down []string `json:"down,omitempty"`
	// Restless restarted regularly, so a restart after the update is no failure.
	Restless []string `json:"restless,omitempty"`
	// Running were resident, so they must not end.
	Running []string `json:"running,omitempty"`
	// Active are all that ran.
	Active []string `json:"active,omitempty"`
}

func baselineOf(services []unit.Service) (b baseline) {
	for _, s := range services {
		switch {
		case s.State == unit.Failed, s.State == unit.Looping, s.State == unit.Changing && s.Age > time.Minute && s.Restarts == 0,
			s.Restarts >= 2 && s.Age < loopAge:
			b.Down = append(b.Down, s.Name)
		case s.Restarts >= 1 && s.Age < time.Hour, s.Restarts >= 3 && s.Age < 24*time.Hour:
			b.Restless = append(b.Restless, s.Name)
		}
		if s.State == unit.Running {
			b.Active = append(b.Active, s.Name)
		}
		if s.State == unit.Running && s.Resident {
			b.Running = append(b.Running, s.Name)
		}
	}
	return b
}

// Trouble is what is wrong with a service.
type Trouble struct {
	Service, What string
	// Code is "" for a service that only needs more time.
	Code verdict.Code
	// Final is set if waiting will not help.
	Final bool
}

func (t *Trouble) Error() string { return "unit " + t.Service + " " + t.What }

// Observation returns the trouble as a symptom.
func (t *Trouble) Observation() verdict.Observation {
	return verdict.Observation{Symptom: verdict.Symptom{Code: cmp.Or(t.Code, verdict.UnitFailed), Unit: t.Service}, Text: t.Error()}
}

func troubleOf(s unit.Service) *Trouble {
	switch s.State {
	case unit.Failed:
		return &Trouble{s.Name, "has failed (result: " + s.Result + ")", verdict.UnitFailed, true}
	case unit.Stopped:
		return &Trouble{s.Name, "has exited", verdict.UnitFailed, true}
	}
	return &Trouble{s.Name, "keeps exiting", verdict.UnitCrashes, false}
}

// daemons returns the named services, without those that cannot tell whether an update is healthy.
// Without names, it returns those that are not stopped, and those that ran before the update.
func (u *Updater) daemons(ctx context.Context, b baseline, names ...string) ([]unit.Service, error) {
	if u.Services == nil {
		return nil, nil
	}
	all, err := u.Services.Services(ctx, names...)
	ended := slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(b.Running))), func(name string) bool {
		return slices.ContainsFunc(all, func(s unit.Service) bool { return s.Name == name })
	})
	if err == nil && len(names) == 0 && len(ended) > 0 {
		var stopped []unit.Service
		stopped, err = u.Services.Services(ctx, ended...)
		all = append(all, stopped...)
	}
	return slices.DeleteFunc(all, func(s unit.Service) bool {
		return s.Task || s.Name == agentService || slices.Contains(b.Down, s.Name)
	}), err
}

// WithoutTasks removes the jobs from a list of failed units, because one may fail at any time and
// an undo would not repair it. It also removes the services that an undo has uninstalled.
func (u *Updater) WithoutTasks(ctx context.Context, failed []string) []string {
	if u.Services == nil || len(failed) == 0 {
		return failed
	}
	services, err := u.Services.Services(ctx, failed...)
	return slices.DeleteFunc(failed, func(name string) bool {
		counts := func(s unit.Service) bool { return s.Name == name && (!s.Task || s.Setup) }
		return err == nil && strings.HasSuffix(name, ".service") && !slices.ContainsFunc(services, counts)
	})
}

// Settling follows the services through one round of health checks. Its zero value begins a round.
type Settling struct {
	// Restarts has the services that the update restarted, with their counts of automatic restarts.
	// It is set once they have all settled.
	Restarts map[string]int
	// Renewed are the restarted services that ran before the update.
	Renewed []string
	// Left is the time until the youngest service has settled. It is 0 if any service needs more than time.
	Left time.Duration
	// Ignored are the services that are no evidence against the update. Touched are those that it
	// restarts. The caller sets both.
	Ignored, Touched []string
	// Reloaded have replaced their processes just before the round, which systemd does not count as a start.
	Reloaded []string
	first    map[string]int // the counts when the round first saw each service
	waiting  []string       // listing only these is much cheaper
}

// Settled returns nil once each service that has started since the update began has stayed up for
// the settling time, and no other went down. The error is a *Trouble if it concerns a service.
// updating is the time since the update began, and checking the time since the round did.
func (u *Updater) Settled(ctx context.Context, of converge.InstalledSet, round *Settling, updating, checking time.Duration) error {
	round.Left = 0
	asked := time.Now()
	t, err := u.store.get(of.Tx)
	for err == nil {
		var services []unit.Service
		all := len(round.waiting) == 0
		if services, err = u.daemons(ctx, t.baseline, round.waiting...); err != nil {
			break
		}
		// The ages count from systemd's answer. If that is slow, a restart must not look older than the update.
		late := time.Since(asked)
		if trouble := round.judge(t.baseline, services, u.Settle, min(updating, unit.Never-late)+late, checking); trouble != nil {
			return trouble
		} else if all {
			break
		}
	}
	return err
}

// judge returns the worst trouble of the services, or nil.
func (r *Settling) judge(b baseline, services []unit.Service, settle, updating, checking time.Duration) (worst *Trouble) {
	if r.first == nil {
		r.first = map[string]int{}
	}
	restarts, renewed := map[string]int{}, []string(nil)
	young, left, starting := 0, time.Duration(0), false
	r.waiting, r.Left = nil, 0
	for _, s := range services {
		if first, seen := r.first[s.Name]; !seen || s.Restarts < first {
			r.first[s.Name] = s.Restarts
		}
		if slices.Contains(r.Reloaded, s.Name) {
			s.Age = min(s.Age, checking)
		}
		var t *Trouble
		exits, restarted := s.Restarts-r.first[s.Name], s.Age < updating
		neverExited := s.State != unit.Looping && s.Restarts == 0
		youngAgain := s.Age < settle && checking >= 2*settle
		startsOnDemand := !s.Resident && neverExited && youngAgain
		switch {
		case slices.Contains(r.Ignored, s.Name):
		case s.State == unit.Failed, s.State == unit.Stopped && restarted && slices.Contains(b.Running, s.Name):
			t = troubleOf(s)
		case s.State == unit.Stopped, s.State == unit.Running && !restarted:
		case s.State == unit.Running && s.Age >= settle, startsOnDemand:
			if !slices.Contains(b.Restless, s.Name) {
				restarts[s.Name] = s.Restarts
			}
			byOthers := s.Age < checking && !slices.Contains(r.Touched, s.Name)
			if slices.Contains(b.Active, s.Name) && !byOthers {
				renewed = append(renewed, s.Name)
			}
		case exits > 0 || s.State == unit.Looping:
			t = &Trouble{s.Name, "keeps exiting", verdict.UnitCrashes, exits >= maxExits}
		case s.State == unit.Changing:
			t = &Trouble{s.Name, "is starting", "", false}
		default:
			t = &Trouble{s.Name, "has not been up for " + humanize.Duration(settle) + " yet", "", false}
			young++
			left = max(left, settle-s.Age)
		}
		if t != nil {
			starting = starting || t.Code == ""
			r.waiting = append(r.waiting, s.Name)
			if worst == nil || (t.Final && !worst.Final) {
				worst = t
			}
		}
	}
	if starting { // the service that is down may only lack the one that is starting
		worst.Final = false
	}
	if young == len(r.waiting) {
		r.Left = left
	}
	if worst == nil {
		r.Restarts, r.Renewed = restarts, renewed
	}
	return worst
}
