package drain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/host/drain/healthurl"
	"github.com/afloat-project/afloat/internal/host/procnet"
)

// The driver for load balancers that poll the health URL.

var (
	errNoPoller = errors.New("no load balancer polls the health URL")
	errNotSeen  = errors.New("waiting for the load balancers")
	errUnfit    = errors.New("the application's health check fails")
	errBusy     = errors.New("waiting for connections to end")
)

// marker is what afloat has done with the drain marker, "" for nothing.
type marker string

const (
	markerSet     marker = "set"
	markerRemoved marker = "removed" // a marker that exists now is the administrator's
)

// missedPolls is how many polls an address may miss before it no longer counts as a load balancer.
const missedPolls = 3

func (h *HealthURL) active(p healthurl.Poller) bool {
	// The gap covers a poller that is slower than configured. It is capped, because it may be the time between two manual requests.
	return p.Idle <= missedPolls*max(h.Interval, min(p.Gap, time.Minute))
}

// seen returns nil once all load balancers have acted on an answer.
//
// Each must have polled once more than its threshold, which shows that it has processed the deciding
// answer. The time for that many polls must also have passed, because several load balancers may
// share an address, and a responder that has just started does not know all addresses yet.
func (h *HealthURL) seen(s healthurl.Status, want healthurl.Answer, threshold int) error {
	active := slices.DeleteFunc(slices.Clone(s.Pollers), func(p healthurl.Poller) bool { return !h.active(p) })
	switch {
	case len(active) == 0:
		return fmt.Errorf("%w: check its health check's port and path (/ready), the firewall, and rotation.health_url.pollers", errNoPoller)
	case s.Answer == healthurl.Unhealthy:
		return fmt.Errorf("%w: %s", errUnfit, cmp.Or(s.Problem, s.Cause))
	}
	slowest := slices.MinFunc(active, func(a, b healthurl.Poller) int { return a.Polls - b.Polls })
	if s.Answer != want {
		slowest.Polls = 0
	}
	if slowest.Polls <= threshold {
		return fmt.Errorf("%w: %s has seen the host %s in %d of %d polls", errNotSeen, slowest.Addr, want, slowest.Polls, threshold+1)
	}
	if need := time.Duration(threshold) * h.Interval; s.For < need {
		return fmt.Errorf("%w: they must see the host %s for %s", errNotSeen, want, humanize.Duration(need))
	}
	return nil
}

// mark sets the drain marker. It comes first, so that the pollers notice it while HAProxy drains.
func (r *Rotation) mark(ctx context.Context, c Config, j *journal) error {
	if c.HealthURL == nil {
		return nil
	}
	s, err := r.responder.Status(ctx)
	if err != nil || s.Marked { // also by the administrator, and then it stays theirs
		return err
	}
	j.Marker, j.Noticed = markerSet, nil
	if err := r.save(j); err != nil {
		return err
	}
	_, err = r.responder.Mark(ctx)
	return err
}

// awaitPollers waits until the load balancers have seen the marker, and the service's connections have ended.
func (r *Rotation) awaitPollers(ctx context.Context, c Config, j *journal) error {
	h := c.HealthURL
	if h == nil {
		return nil
	}
	if j.Noticed == nil {
		s, err := r.responder.Status(ctx)
		if err == nil {
			err = h.seen(s, healthurl.Drained, h.Unhealthy)
		}
		if err != nil {
			return err
		}
		j.Noticed, j.Polled = new(j.soFar()), true
		if err := r.save(j); err != nil {
			return err
		}
	}
	// Some connections never end, such as a metrics scraper's, so there is always a limit.
	wait := *j.Noticed + cmp.Or(c.SessionLimit, connectionLimit) - j.soFar()
	if wait <= 0 {
		return nil
	}
	clients, err := h.connections()
	if err != nil || len(clients) == 0 {
		return err
	}
	return fmt.Errorf("%w: %d still open on ports %v, from %s (waiting up to %s more)", errBusy, len(clients), h.Ports, listAddresses(clients), humanize.Rounded(wait))
}

// connections returns the client of each connection to the service on which it may still get data.
func (h *HealthURL) connections() (clients []netip.Addr, err error) {
	err = eachTCP(func(s procnet.Socket) {
		if slices.Contains([]procnet.State{procnet.Established, procnet.FinWait1, procnet.CloseWait, procnet.LastAck}, s.State) && slices.Contains(h.Ports, s.Local.Port()) {
			clients = append(clients, s.Remote.Addr())
		}
	})
	return clients, err
}

// listAddresses names the first few distinct addresses.
func listAddresses(all []netip.Addr) string {
	const shown = 3
	distinct := slices.Compact(slices.SortedFunc(slices.Values(all), netip.Addr.Compare))
	var names []string
	for _, a := range distinct[:min(shown, len(distinct))] {
		names = append(names, a.String())
	}
	return humanize.List(names, shown, len(distinct))
}

// unmark removes afloat's marker, and waits until the load balancers have seen the host healthy.
func (r *Rotation) unmark(ctx context.Context, c Config, j *journal) error {
	h := c.HealthURL
	if j.Marker == "" {
		return nil
	}
	if j.Marker == markerSet {
		if _, err := r.responder.Unmark(ctx); err != nil && h != nil { // otherwise the URL is no longer in use
			return err
		}
		j.Marker = markerRemoved
		if err := r.save(j); err != nil {
			return err
		}
	}
	if h == nil {
		return nil
	}
	s, err := r.responder.Status(ctx)
	if err != nil || s.Marked {
		return err
	}
	err = h.seen(s, healthurl.Healthy, h.Healthy)
	if errors.Is(err, errNoPoller) && !j.Polled {
		return nil // no load balancer saw the host leave, so none will see it return
	}
	return err
}

// whereByURL is Where for the health URL, while the host neither leaves nor enters.
func (r *Rotation) whereByURL(ctx context.Context, h *HealthURL, j *journal) (out bool, by string) {
	s, err := r.responder.Status(ctx)
	switch {
	case err != nil: // the pollers get no answer either. An update that broke the responder must be able to undo itself.
		return j.Phase == left && j.Polled, ""
	case !s.Marked:
		return false, ""
	case j.Marker == markerSet:
		return j.Phase == left, ""
	}
	by = filepath.Join(healthurl.StateDir, healthurl.MarkerFile) + " exists"
	if j.Phase == left {
		return true, by
	}
	if clients, err := h.connections(); err != nil || len(clients) > 0 || h.seen(s, healthurl.Drained, h.Unhealthy) != nil {
		return false, ""
	}
	return true, by
}

// checkURL returns an error if a drain by the health URL, or the return from it, would not end.
func (r *Rotation) checkURL(ctx context.Context, h *HealthURL) error {
	s, err := r.responder.Status(ctx)
	if err != nil {
		return err
	}
	if s.Problem != "" {
		return fmt.Errorf("afloat-health.service cannot read its settings: %s", s.Problem)
	}
	if !s.Marked {
		if err := healthurl.CheckApplication(h.Check); err != nil {
			return fmt.Errorf("%w: %w", errUnfit, err)
		}
	}
	if err := h.seen(s, s.Answer, 0); !errors.Is(err, errNotSeen) {
		return err
	}
	return nil
}
