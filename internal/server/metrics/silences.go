package metrics

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"time"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/server/outbound"
)

// silence is one in Alertmanager's API v2.
type silence struct {
	ID        string           `json:"id,omitempty"`
	Matchers  []silenceMatcher `json:"matchers"`
	StartsAt  time.Time        `json:"startsAt"`
	EndsAt    time.Time        `json:"endsAt"`
	CreatedBy string           `json:"createdBy"`
	Comment   string           `json:"comment"`
}

type silenceMatcher struct {
	Name    string `json:"name"`
	Value   string `json:"value"`
	IsRegex bool   `json:"isRegex"`
	IsEqual *bool  `json:"isEqual,omitempty"` // nil means true
}

const (
	maxSilences = 200_000
	// silenceRefresh is how long silences that were read from Alertmanager are taken as current.
	silenceRefresh = 30 * time.Second
)

var (
	// creatorPattern is afloat/FLEET/ROLLOUT/HOST/ORDER. It is the only record of who owns a silence, so
	// a new leader needs no state of its own.
	creatorPattern = regexp.MustCompile(`^afloat/([^/]+)/([^/]+)/[^/]+/.+$`)
	silenceID      = lazy.Regexp(`^[0-9A-Za-z-]{1,64}$`)
)

// origin returns the fleet and rollout that created the silence, or "" for an operator's.
func (s silence) origin() (fleet, rollout string) {
	if m := creatorPattern.FindStringSubmatch(s.CreatedBy); m != nil {
		return m[1], m[2]
	}
	return "", ""
}

// call passes the body of a successful response to read. code is 0 without a response.
func (a *Alerts) call(ctx context.Context, r outbound.Request, read func([]byte) error) (code int, err error) {
	ctx, cancel := context.WithTimeout(ctx, answersWithin)
	defer cancel()
	res, err := a.client.Do(ctx, r)
	if err != nil {
		return 0, err
	}
	if res.Code != http.StatusOK {
		return res.Code, fmt.Errorf("%s returned %s: %s", a.client.Host(), res.Status(), res.Safe(string(res.Body)))
	}
	if err := read(res.Body); err != nil {
		return res.Code, fmt.Errorf("%s: %s", a.client.Host(), res.Safe(err.Error()))
	}
	return res.Code, nil
}

// eachSilence also visits the expired silences that Alertmanager retains.
func (a *Alerts) eachSilence(ctx context.Context, query url.Values, visit func(silence)) error {
	_, err := a.call(ctx, outbound.Request{Method: http.MethodGet, Path: "api/v2/silences", Query: query, Limit: maxAnswer}, func(body []byte) error {
		if !json.Valid(body) {
			return errors.New("the response is not from an Alertmanager API: it is not JSON")
		}
		return eachElement(body, "silences", maxSilences, func(s silence) error { visit(s); return nil })
	})
	return err
}

// CheckSilences returns an error if silences cannot be read. Its filter keeps the response small.
func (a *Alerts) CheckSilences(ctx context.Context) error {
	return a.eachSilence(ctx, url.Values{"filter": {`afloat="probe"`}}, func(silence) {})
}

// getSilence returns the zero value for a silence that does not exist.
func (a *Alerts) getSilence(ctx context.Context, id string) (s silence, err error) {
	if !silenceID().MatchString(id) {
		return s, fmt.Errorf("%s returned an invalid silence ID", a.client.Host())
	}
	code, err := a.call(ctx, outbound.Request{Method: http.MethodGet, Path: "api/v2/silence/" + id, Limit: maxElement}, func(body []byte) error {
		if json.Unmarshal(body, &s) != nil || s.ID != id {
			return errors.New("the response is not the requested silence")
		}
		return nil
	})
	if code == http.StatusNotFound {
		return silence{}, nil
	}
	return s, err
}

// putSilence creates a silence, or changes the one with its ID.
func (a *Alerts) putSilence(ctx context.Context, s silence) (id string, err error) {
	body, err := json.Marshal(s)
	if err != nil {
		return "", err
	}
	var reply struct{ SilenceID string }
	_, err = a.call(ctx, outbound.Request{Method: http.MethodPost, Path: "api/v2/silences", ContentType: "application/json", Body: string(body), Limit: maxElement}, func(body []byte) error {
		if json.Unmarshal(body, &reply) != nil || reply.SilenceID == "" {
			return errors.New("the response has no silence ID")
		}
		return nil
	})
	return reply.SilenceID, err
}

func (a *Alerts) expireSilence(ctx context.Context, id string) error {
	_, err := a.call(ctx, outbound.Request{Method: http.MethodDelete, Path: "api/v2/silence/" + id}, func([]byte) error { return nil })
	return err
}

// silenceAuthor is what the gate remembers of a silence.
type silenceAuthor struct {
	operator bool
	read     time.Time
}

// ignoreOwnSilences marks the alerts that only afloat has silenced as not silenced.
func (a *Alerts) ignoreOwnSilences(ctx context.Context, all []alert, now time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, answersWithin)
	defer cancel()
	maps.DeleteFunc(a.authors, func(_ string, by silenceAuthor) bool { return now.Sub(by.read).Abs() > silenceRefresh })
	for i, one := range all {
		for _, id := range one.silencedBy {
			if _, ok := a.authors[id]; !ok {
				s, err := a.getSilence(ctx, id)
				if err != nil {
					return fmt.Errorf("cannot tell who silenced %s: %w", one.name, err)
				}
				fleet, _ := s.origin()
				a.authors[id] = silenceAuthor{operator: s.ID != "" && fleet == "", read: now}
			}
			if all[i].silenced = a.authors[id].operator; all[i].silenced {
				break
			}
		}
	}
	return nil
}
