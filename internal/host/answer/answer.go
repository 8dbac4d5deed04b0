// Package answer is the check that a known program completes the opening of its protocol on its own socket.
//
// The table in model/software says what a process can be asked. This package finds out whose each socket is, anew for
// each reading, and makes the requests. They go from loopback to this host's own addresses, and carry no credential.
package answer

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/afloat-project/afloat/internal/model/signals"
	"github.com/afloat-project/afloat/internal/model/software"
)

// Checker takes the readings of the kind signals.Answer.
type Checker struct {
	// Root is where the host's files are: "/".
	Root string
	// MayBeLost returns the patterns of the file may-be-lost in a configuration directory. It may be nil.
	MayBeLost func(config string) ([]string, error)
}

const (
	// Only what answers within quick before a change is compared, and it then has patient. So a slow answer is no failure.
	quick, patient = 5 * time.Second, 15 * time.Second
	// atOnce is how many requests one service gets at the same time.
	atOnce = 4
)

// baseline is what the first reading of a subject has found, beyond its state. It is the reading's Target.
type baseline struct {
	// Full is result.full.
	Full bool `json:"full,omitempty"`
	// Behind are the services to which it passed requests on.
	Behind []string `json:"behind,omitempty"`
}

// Find returns what the host's services can be asked.
func (c *Checker) Find(_ context.Context, q signals.Query) (found signals.Readings, err error) {
	s, err := surveyOf(c.Root)
	if err != nil {
		return nil, err
	}
	var excused []string
	if c.MayBeLost != nil {
		excused, _ = c.MayBeLost(q.Config) // the comparison of listeners reports the error
	}
	for _, r := range s.requests(q) {
		if !r.isExcused(excused) {
			found = append(found, signals.Reading{Subject: r.subject, Files: r.behind.programs()})
		}
	}
	return found, nil
}

// Read makes the requests for some subjects.
func (c *Checker) Read(ctx context.Context, q signals.Query, earlier signals.Readings) signals.Readings {
	now := make(signals.Readings, len(earlier))
	byUnit := map[string][]int{}
	for i, r := range earlier {
		now[i], byUnit[r.Unit] = r.With(signals.Unknown, ""), append(byUnit[r.Unit], i)
	}
	s, err := surveyOf(c.Root)
	if err != nil {
		return now
	}
	requests := s.requests(q)
	var units sync.WaitGroup
	for _, indexes := range byUnit {
		units.Go(func() {
			var running errgroup.Group
			running.SetLimit(atOnce)
			for _, i := range indexes {
				running.Go(func() error {
					now[i] = s.read(ctx, q, earlier[i], requests)
					return nil
				})
			}
			_ = running.Wait() // none returns an error
		})
	}
	units.Wait()
	return now
}

func (s *survey) read(ctx context.Context, q signals.Query, r signals.Reading, requests []request) signals.Reading {
	var before baseline
	isFirst := json.Unmarshal([]byte(r.Target), &before) != nil
	restarted := slices.DeleteFunc(append([]string{r.Unit}, before.Behind...), func(unit string) bool {
		return !q.Rebooted && !slices.Contains(q.Touched, unit)
	})
	if i := slices.IndexFunc(restarted, s.isStarting); i >= 0 {
		return r.With(signals.NotReady, restarted[i]+" does not listen yet")
	}
	// Other checks judge a service that has stopped or has closed a socket.
	i := slices.IndexFunc(requests, func(c request) bool { return c.subject == r.Subject })
	if i < 0 || !requests[i].behind.include(before.Behind) {
		return r.With(signals.Unknown, "")
	}
	limit, followsRestart := patient, len(restarted) > 0 && !q.InRotation
	if q.Began.IsZero() {
		limit = quick
	}
	got := requests[i].make(ctx, limit)
	if isFirst && got.unsuitable {
		return r.With(signals.Unknown, got.detail)
	} else if isFirst {
		text, _ := json.Marshal(baseline{Full: got.full, Behind: requests[i].behind.units()}) // these types always encode
		r.Target = string(text)
	}
	atLimit := got.state == signals.Fails && got.dropped && s.isFull(ctx, requests[i], requests, limit)
	if atLimit {
		got.state = signals.NotReady
	}
	doesLess := got.state == signals.Works && before.Full && !got.full
	if doesLess {
		got.state = signals.Fails
	}
	// A deployment can remove a page, protect it, or turn TLS 1.2 off. So these count only right after a restart.
	pageIsGone := doesLess && requests[i].Protocol == software.HTTP
	mayBeIntended := pageIsGone || requests[i].Protocol == software.Handshake12
	counts := q.Began.IsZero() || followsRestart
	if mayBeIntended && !counts && got.state != signals.Works {
		got.state = signals.Unknown
	}
	r = r.With(got.state, strings.ToValidUTF8(got.detail, "?"))
	r.Relayed, r.Behind = got.relayed && got.state != signals.Works, requests[i].behind.units()
	r.Overloaded = got.state == signals.NotReady && (atLimit || s.isOverloaded(requests[i], got, requests))
	return r
}
