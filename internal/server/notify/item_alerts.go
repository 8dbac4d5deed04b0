package notify

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/server/attention"
)

// withOwnAlert are the kinds for which Alertmanager gets an alert of another name.
var withOwnAlert = []reason.Code{attention.RolloutHeld, reason.PolicyStuck, reason.RebootOverdue}

// firesAlert reports whether the alert that stands for an item becomes an EventAttention.
func firesAlert(a *api.Alert) bool {
	k := attention.KindOf(a)
	return k.Severity != attention.Info && !a.Lists.OfNeeds && !slices.Contains(withOwnAlert, k.Name)
}

// itemAlerts returns a message for each item, unless one that is firing already says the same.
func itemAlerts(items []api.Item, firing []Message, now time.Time) (all []Message) {
	for i := range items {
		a := attention.Gravest(&items[i])
		k, name := attention.KindOf(a), topicOf(*a)
		repeats := func(m Message) bool {
			ofFeed := k.Name == reason.FeedUnusable || k.Name == reason.FeedPublisherFailing
			return ofFeed && m.Event == EventFeedFailed || k.Name == attention.RolloutReverted && m.Rollout == a.Rollout
		}
		if !slices.ContainsFunc(firing, repeats) && !slices.ContainsFunc(all, func(m Message) bool { return m.Name == name }) {
			all = append(all, Message{Event: EventAttention, Name: name, Code: reason.Code(a.Code), Text: a.Text, Do: a.Do, Severity: k.Severity, At: now})
		}
	}
	return all
}
