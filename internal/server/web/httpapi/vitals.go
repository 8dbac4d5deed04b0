package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/doctor"
)

// vitalsLimit is how long each part may take to say how it is.
const vitalsLimit = 5 * time.Second

// vitals say how the server and its machine are, for `afloat doctor`. What hangs is
// in the answer, and keeps nothing else from it.
func (o *API) vitals(r *http.Request, _ audit.Actor) (api.Diagnostics, error) {
	v := api.Diagnostics{Places: o.server.Room().Hosts, Feeds: o.server.Feeds.List(), RevertDefault: o.server.RevertDefault()}
	for _, look := range []func(context.Context, *api.Diagnostics){o.lookAtServer, o.lookAtMachine, o.lookAtTrail, o.lookAtCredentials} {
		ctx, cancel := context.WithTimeout(r.Context(), vitalsLimit)
		look(ctx, &v)
		cancel()
	}
	v.At = o.server.WallTime()
	err := o.certificates(&v)
	return v, err
}

func (o *API) lookAtServer(ctx context.Context, v *api.Diagnostics) {
	status, err := o.server.Status(ctx)
	if err == nil {
		var hosts []api.Host
		hosts, err = o.server.Hosts(ctx, fleet.Selector{})
		v.Agents = versions(hosts)
	}
	if err == nil {
		v.Identities, err = o.server.IdentityAlerts(ctx)
	}
	if v.Status = status; err != nil && v.Held == "" {
		v.Held = fmt.Sprintf("the server's event loop did not respond within %s", vitalsLimit)
	}
}

func (o *API) lookAtMachine(ctx context.Context, v *api.Diagnostics) {
	v.Disk = o.disk.Look(ctx)
	var err error
	if v.Memory, err = doctor.Memory("/"); err != nil {
		o.log.Warn("memory not measured", "err", err) // the answer says that nothing is known of it
	}
}

// lookAtTrail measures how long it takes until the audit trail has all that was done so far.
func (o *API) lookAtTrail(ctx context.Context, v *api.Diagnostics) {
	measureAudit(ctx, v, func() error {
		_, err := o.server.Audit(ctx, o.server.AuditHead().Seq, 1)
		return err
	})
}

// measureAudit records how long read takes. It stops waiting when ctx ends, which read may not:
// the head of the audit log is locked during a write.
func measureAudit(ctx context.Context, v *api.Diagnostics, read func() error) {
	begun := time.Now()
	done := make(chan error, 1)
	go func() { done <- read() }()
	select {
	case err := <-done:
		if err != nil {
			v.Behind = err.Error()
		}
	case <-ctx.Done():
		v.Behind = fmt.Sprintf("the store did not respond within %s", vitalsLimit)
	}
	v.BehindS = time.Since(begun).Seconds()
}

// lookAtCredentials adds the credentials that are valid, or were until lately.
func (o *API) lookAtCredentials(ctx context.Context, v *api.Diagnostics) {
	var err error
	if v.Tokens, v.Keys, err = o.server.Credentials(ctx); err != nil {
		o.log.Warn("cannot check the expiry of tokens and keys", "err", err) // the other checks show a store that fails
	}
	v.LegacySocketUsers = o.server.SocketHasLegacyRights()
	if v.LegacyKeys, err = o.server.LegacyKeys(ctx); err != nil {
		o.log.Warn("cannot list the keys of earlier releases", "err", err)
	}
}

// certificates says when those that hosts are shown count.
func (o *API) certificates(v *api.Diagnostics) error {
	shown, err := o.certificate(nil)
	if err != nil {
		return fmt.Errorf("read the server's certificate: %w", err)
	}
	v.Certificate = api.Validity{From: shown.Leaf.NotBefore, Until: shown.Leaf.NotAfter}
	v.Authority, v.FileCertificate = o.server.CertificateLives()
	return nil
}

// versions counts hosts by the version of their agent, the most first.
func versions(hosts []api.Host) []api.HostCount {
	count := map[string]int{}
	for _, h := range hosts {
		if h.Report != nil && h.Report.Agent != "" {
			count[h.Report.Agent]++
		}
	}
	out := []api.HostCount{}
	for _, version := range slices.Sorted(maps.Keys(count)) {
		out = append(out, api.HostCount{What: version, Hosts: count[version]})
	}
	slices.SortStableFunc(out, func(a, b api.HostCount) int { return cmp.Compare(b.Hosts, a.Hosts) })
	return out
}
