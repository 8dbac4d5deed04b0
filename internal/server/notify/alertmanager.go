package notify

import (
	"cmp"
	"context"
	"encoding/json"
	"time"

	"github.com/afloat-project/afloat/internal/server/attention"
	"github.com/afloat-project/afloat/internal/server/outbound"
)

// Events that fire an alert.
const (
	EventHeld      = "rollout.held"
	EventReverting = "rollout.reverting"
	EventReverted  = "rollout.reverted"
	EventStuck     = "policy.stuck"
	EventOverdue   = "debt.overdue"
	// EventAttention is an attention item that has no alert of another event.
	EventAttention = "attention"
)

const (
	// alertLasts is how long an alert fires after it was last sent, so a server that is down does
	// not resolve it.
	alertLasts = 7 * 24 * time.Hour
	// RevertLasts is how long the alert fires after a revert has finished. A revert can take
	// seconds, and Alertmanager waits longer than that before it pages.
	RevertLasts = time.Hour
	// clockSkew backdates the end of an alert. Alertmanager keeps the later of two end times unless
	// the new one is past by its own clock.
	clockSkew = time.Minute
)

// AlertName returns the name of the alert that the message fires.
func (m Message) AlertName() string {
	switch m.Event {
	case EventOverdue:
		return "AfloatRebootsOverdue"
	case EventStuck:
		return "AfloatPolicyStuck"
	case EventFeedFailed:
		return "AfloatFeedFailed"
	case EventAttention:
		return "AfloatNeedsAttention"
	case EventNeeds:
		return "AfloatHostsUnpatched"
	}
	return "AfloatRollout"
}

type postableAlert struct {
	Labels       map[string]string `json:"labels"`
	Annotations  map[string]string `json:"annotations"`
	StartsAt     time.Time         `json:"startsAt"`
	EndsAt       time.Time         `json:"endsAt"`
	GeneratorURL string            `json:"generatorURL"`
}

func alertmanager(to string, settings outbound.Settings) (Channel, error) {
	client, err := connect("alertmanager", to, settings)
	if err != nil {
		return Channel{}, err
	}
	put := func(ctx context.Context, m Message, starts, ends time.Time) error {
		notes := map[string]string{"summary": m.String(), "description": m.Do}
		if m.Code != "" { // not a label: a change of cause must not make a second alert
			notes["code"] = string(m.Code)
		}
		data, err := json.Marshal([]postableAlert{{
			Labels:      map[string]string{"alertname": m.AlertName(), "rollout": m.Rollout, "name": m.Name, "severity": string(cmp.Or(m.Severity, attention.Warning))},
			Annotations: notes,
			StartsAt:    starts, EndsAt: ends, GeneratorURL: m.Link,
		}})
		if err != nil {
			return err
		}
		return post(ctx, client, "api/v2/alerts", data)
	}
	return Channel{
		Name: "alertmanager at " + client.Host(),
		Send: func(ctx context.Context, m Message) error {
			if m.Event == EventReverted {
				return put(ctx, m, m.At, m.At.Add(RevertLasts))
			}
			return put(ctx, m, m.At, m.At.Add(alertLasts))
		},
		Resolve: func(ctx context.Context, m Message) error {
			ended := time.Now().Add(-clockSkew)
			return put(ctx, m, ended, ended)
		},
	}, nil
}
