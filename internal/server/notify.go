package server

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/eventlog"
	"github.com/afloat-project/afloat/internal/server/notify"
	"github.com/afloat-project/afloat/internal/server/store"
)

const (
	notifyEvery = time.Second      // how often is looked for news
	notifyLimit = 20 * time.Second // for one message to be taken
	notifyAgain = time.Minute      // at most, between two tries
	notifyOld   = 24 * time.Hour   // what could not be sent for so long is no news
	debtsEvery  = 10 * time.Minute
)

// heard is what a channel has been told: all of the audit trail up to Seq, and of which
// rollouts the reboots are overdue.
type heard struct {
	Seq  uint64   `json:"seq"`
	Late []string `json:"late,omitempty"`
	// Alerts may be firing in an Alertmanager, and must be resolved when their cause ends.
	Alerts []notify.Message `json:"alerts,omitempty"`
}

// announcer tells one channel. Nobody waits for it.
type announcer struct {
	*Server
	to    notify.Channel
	name  string // under which is kept what it was told
	heard heard
	owing time.Time // when debts were looked at last
	alertSync
}

// announce tells a channel what rollouts come to, until ctx ends. What it could not be told it hears later.
func (s *Server) announce(ctx context.Context, to notify.Channel) {
	a := announcer{Server: s, to: to, name: "notified-" + to.ID}
	if err := a.open(); err != nil {
		s.log.Error("notifications begin anew", "to", to.Name, "err", err)
	}
	wait := notifyEvery
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
		err := a.update(ctx)
		switch {
		case err == nil:
			wait = notifyEvery
		case ctx.Err() == nil:
			wait = retryDelay(wait, err)
			s.log.Error("notification not sent, it is tried again", "to", to.Name, "in", wait, "err", err)
		}
	}
}

// retryDelay doubles the last delay up to notifyAgain, unless the destination asks for a longer one.
func retryDelay(last time.Duration, err error) time.Duration {
	wait := min(2*last, notifyAgain)
	if retry, ok := errors.AsType[*notify.RetryError](err); ok {
		return max(wait, retry.After)
	}
	return wait
}

// update sends whatever is due.
func (a *announcer) update(ctx context.Context) error {
	if a.to.Resolve != nil {
		return a.syncAlerts(ctx, time.Now())
	}
	if err := a.news(ctx); err != nil {
		return err
	}
	return a.overdue(ctx)
}

// open reads what the channel was told. A new one is told nothing of the past.
func (a *announcer) open() error {
	a.heard = heard{Seq: a.recorder.Head().Seq}
	data, err := a.kept()
	if err == nil && data == nil {
		return a.save()
	}
	var t heard
	if err == nil {
		err = json.Unmarshal(data, &t)
	}
	if err == nil && t.Seq <= a.heard.Seq { // else the trail lost its end
		a.heard = t
	}
	return err
}

func (a *announcer) save() error {
	data, err := json.Marshal(a.heard)
	if err != nil {
		return err
	}
	if a.member != nil {
		ctx, cancel := context.WithTimeout(context.Background(), eventlog.RequestLimit)
		defer cancel()
		return a.store.Keep(ctx, a.name, data)
	}
	return enrol.WriteFile(a.dir.Root, a.name+".json", data)
}

// kept is what save has kept, in the state directory or for all servers; nil for nothing.
func (a *announcer) kept() ([]byte, error) {
	if a.member != nil {
		ctx, cancel := context.WithTimeout(context.Background(), eventlog.RequestLimit)
		defer cancel()
		return a.store.Kept(ctx, a.name)
	}
	data, err := fs.ReadFile(a.dir.Root.FS(), a.name+".json")
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return data, err
}

// news tells what the trail has since, one after the other.
func (a *announcer) news(ctx context.Context) error {
	if a.recorder.Head().Seq == a.heard.Seq {
		return nil
	}
	records, err := a.Audit(ctx, a.heard.Seq, 500)
	if errors.Is(err, store.ErrLost) { // it was trimmed or cut
		a.heard.Seq = a.recorder.Head().Seq
		return a.save()
	}
	if err != nil {
		return err
	}
	for _, r := range records {
		m, ok := notify.Of(r)
		if ok && time.Since(m.At) < notifyOld {
			if err := a.tell(ctx, m); err != nil {
				return errors.Join(err, a.save())
			}
		}
		a.heard.Seq = r.Seq
		if ok {
			if err := a.save(); err != nil {
				return err
			}
		}
	}
	return a.save()
}

func (a *announcer) tell(ctx context.Context, m notify.Message) error {
	ctx, cancel := context.WithTimeout(ctx, notifyLimit)
	defer cancel()
	if st, _, err := a.Rollout(ctx, m.Rollout); err == nil {
		m.Name = st.Name
	}
	m.Link = a.link(m.Rollout)
	err := a.to.Send(ctx, m)
	if _, final := errors.AsType[*notify.FinalError](err); final { // those after it may be taken
		a.log.Error("notification refused, it is not tried again", "to", a.to.Name, "event", m.Event, "rollout", m.Rollout, "err", err)
		return nil
	}
	return err
}

func (a *announcer) link(rollout string) string { return a.PublicURL() + "/rollouts/" + rollout }

// overdueHosts counts, by rollout, the hosts that have not rebooted in time.
func (a *announcer) overdueHosts(ctx context.Context) (map[string]int, error) {
	debts, err := a.Debts(ctx)
	now, hosts := a.clock.Now(), map[string]int{}
	for _, d := range debts {
		if !d.Due.IsZero() && now.After(d.Due) {
			hosts[d.Rollout]++
		}
	}
	return hosts, err
}

// overdue tells once of each rollout whose hosts have not booted in time.
func (a *announcer) overdue(ctx context.Context) error {
	now := a.clock.Now()
	if now.Sub(a.owing) < debtsEvery {
		return nil
	}
	hosts, err := a.overdueHosts(ctx)
	if err != nil {
		return err
	}
	for id, n := range hosts {
		if slices.Contains(a.heard.Late, id) {
			continue
		}
		if err := a.tell(ctx, notify.Overdue(id, n, now)); err != nil {
			return err
		}
		a.heard.Late = append(a.heard.Late, id)
	}
	a.heard.Late = slices.DeleteFunc(a.heard.Late, func(id string) bool { return hosts[id] == 0 })
	a.owing = now
	return a.save()
}
