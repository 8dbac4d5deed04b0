package main

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/server/attention"
	"github.com/afloat-project/afloat/internal/server/notify"
)

// pager is a channel of the level "attention" and an Alertmanager, which real notifiers serve.
type pager struct {
	messages []string
	firing   map[string]notify.Message // by labels
	// ahead is how far the notifiers' clock has been moved past the real one.
	ahead time.Duration

	session  *surfaces
	server   *instance // of the session
	signedIn time.Time
}

// signIn reuses a recent session, because nobody can sign in while the store fails.
func (p *pager) signIn(ctx context.Context, w *world) *surfaces {
	if p.server != w.server || w.now().Sub(p.signedIn) > time.Minute {
		p.session, p.server, p.signedIn = openSurfaces(ctx, w), w.server, w.now()
	}
	p.session.refreshPages()
	return p.session
}

// update lets both notifiers look twice, which is how long an item must last or be over.
func (p *pager) update(ctx context.Context, server *instance) error {
	labels := func(m notify.Message) string { return m.AlertName() + " " + m.Rollout + " " + m.Name }
	p.messages = nil
	for _, to := range []notify.Channel{
		{Name: "chat", ID: "chat", Level: notify.Attention, Send: func(_ context.Context, m notify.Message) error {
			p.messages = append(p.messages, m.String())
			return nil
		}},
		{Name: "pager", ID: "pager",
			Send:    func(_ context.Context, m notify.Message) error { p.firing[labels(m)] = m; return nil },
			Resolve: func(_ context.Context, m notify.Message) error { delete(p.firing, labels(m)); return nil }},
	} {
		notifier, err := server.OpenNotifier(to)
		for look := 0; look < 2 && err == nil; look++ {
			p.ahead += 11 * time.Minute
			err = notifier.Update(ctx, time.Now().Add(p.ahead))
		}
		if err != nil {
			return fmt.Errorf("update the channel %s: %w", to.Name, err)
		}
	}
	return nil
}

// sighting is what each surface shows of what needs attention.
type sighting struct {
	items, listed []api.Item
	status, page  string
	// counts has the metric's values that are not 0, by kind.
	counts map[reason.Code]int
}

// find returns the alert of a kind, or nil.
func (s sighting) find(kind attention.Kind) *api.Alert {
	for _, item := range s.items {
		for _, a := range append([]api.Alert{item.Alert}, item.Related...) {
			if attention.KindOf(&a).Name == kind.Name {
				return &a
			}
		}
	}
	return nil
}

// realWork is how long the server may take for what it does in real time.
const realWork = 5 * time.Second

// sight reads all surfaces, once the API does or does not list the line's kind.
func (r *runner) sight(ctx context.Context, l line, listed bool) (kind attention.Kind, seen sighting, err error) {
	at := slices.IndexFunc(attention.Kinds(), func(k attention.Kind) bool { return string(k.Name) == l.text })
	if at < 0 {
		return kind, seen, fmt.Errorf("the attention table has no kind %q", l.text)
	}
	if kind = attention.Kinds()[at]; r.pager == nil {
		r.pager = &pager{firing: map[string]notify.Message{}}
	}
	if err := r.waitUntil(ctx, r.now().Add(scrapeLasts)); err != nil {
		return kind, seen, err
	}
	err = r.operate(ctx, func() error {
		for end := time.Now().Add(realWork); ; time.Sleep(50 * time.Millisecond) {
			var err error
			if seen.items, err = r.server.AttentionItems(ctx); err != nil { // a kind depends on fields that the API omits
				return err
			}
			if (seen.find(kind) != nil) == listed || time.Now().After(end) {
				break
			}
		}
		s := r.pager.signIn(ctx, r.world)
		seen.listed = fetch[api.Overview](s, fromAPI, api.PathNow).Items
		seen.status, seen.page = s.cli("status", "-o", "wide"), element(s.page("/"), "section", "attention")
		seen.counts = map[reason.Code]int{}
		scrape := s.metrics()
		for _, k := range attention.Kinds() {
			if n := scrape.get("afloat_attention_items{kind=%q,severity=%q}", k.Name, k.Severity); n != number(0) {
				seen.counts[k.Name] = int(n.least)
			}
		}
		if err := s.close(); err != nil {
			return err
		}
		return r.pager.update(ctx, r.server)
	})
	return kind, seen, err
}

// layout is what the surfaces write differently.
var layout = regexp.MustCompile(`and (\d+ more|others)|\W`)

func words(text string) string { return layout.ReplaceAllString(strings.ToLower(text), "") }

func (s sighting) String() string {
	var texts []string
	for _, item := range s.items {
		text := item.Code + ": " + item.Text
		for _, a := range item.Related {
			text += " [also " + a.Code + "]"
		}
		texts = append(texts, text)
	}
	return fmt.Sprintf("%q", texts)
}

// expectRaised checks that there is one item, that it has an alert of a kind, and that each surface shows it.
func (r *runner) expectRaised(ctx context.Context, l line) error {
	kind, seen, err := r.sight(ctx, l, true)
	if err != nil {
		return err
	}
	a := seen.find(kind)
	if a == nil || len(seen.items) != 1 {
		return r.fail("the API has %s, want one item with %s", seen, kind.Name)
	}
	gravest := attention.KindOf(attention.Gravest(&seen.items[0]))
	for _, m := range r.pager.firing {
		if kind, _, _ := strings.Cut(m.Name, " "); m.Event == notify.EventAttention && kind != string(gravest.Name) {
			return r.fail("the alert's name is %q, want %s first", m.Name, gravest.Name)
		}
	}
	shows := func(text string) bool { return strings.Contains(words(text), words(a.Text)) }
	showsRollout := a.Held != nil && strings.Contains(seen.page, a.Held.Name) && strings.Contains(words(seen.page), words(a.Held.Reason))
	for surface, found := range map[string]bool{
		fmt.Sprint("the API ", seen.listed):                                   len(seen.listed) == 1 && shows(fmt.Sprint(seen.listed[0].Alert, seen.listed[0].Related)),
		"the status " + seen.status:                                           shows(seen.status),
		"the page " + seen.page:                                               shows(seen.page) || showsRollout,
		fmt.Sprint("the metric ", seen.counts):                                maps.Equal(seen.counts, map[reason.Code]int{gravest.Name: 1}),
		fmt.Sprintf("the channel %q", r.pager.messages):                       len(r.pager.messages) == 1 && shows(r.pager.messages[0]),
		fmt.Sprint("Alertmanager ", slices.Sorted(maps.Keys(r.pager.firing))): len(r.pager.firing) > 0 || gravest.Severity == attention.Info,
	} {
		if !found {
			err = r.fail("%s lacks %s: %s", surface, kind.Name, a.Text)
		}
	}
	return err
}

// expectEnded checks that no surface shows anything any more.
func (r *runner) expectEnded(ctx context.Context, l line) error {
	kind, seen, err := r.sight(ctx, l, false)
	if err != nil {
		return err
	}
	quiet := !strings.Contains(seen.status, "! ") && figure(seen.page, `^(\d+) items? needs? attention`, number(0)) == number(0)
	if !quiet || len(seen.listed)+len(seen.counts)+len(r.pager.messages)+len(r.pager.firing) > 0 {
		return r.fail("after the end of %s, the API has %s, the metric %v, the channel %q, Alertmanager %v, and the page %q",
			kind.Name, seen, seen.counts, r.pager.messages, slices.Sorted(maps.Keys(r.pager.firing)), seen.page)
	}
	return nil
}
