package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/nearest"
	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/edge"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/store"
	"github.com/afloat-project/afloat/internal/server/view"
)

// RefusedError is a request that was understood and turned down.
type RefusedError = problem.RefusedError

func notFound(hint, kind, name string) error {
	return &RefusedError{Code: reason.NotFound, Reason: fmt.Sprintf("%s %q not found", kind, name), Hint: hint, NotFound: true}
}

// refuse leaves NotFound unset whatever the code, because that field selects the HTTP status.
func refuse(code reason.Code, hint, format string, args ...any) error {
	return &RefusedError{Code: code, Reason: fmt.Sprintf(format, args...), Hint: hint}
}

// Join answers a host that redeems a token; remote is where it came from.
func (s *Server) Join(ctx context.Context, req wire.JoinRequest, remote net.Addr) (wire.JoinReply, error) {
	if s.storeHold() != "" { // no refusal, because the host should try again
		return wire.JoinReply{}, errors.New("the server cannot record a join now, because it cannot write to its store")
	}
	ticket := s.joining.begin(s.clock.Wall)
	defer s.joining.end(ticket)
	reply, reg, err := s.desk.Join(ctx, req, ticket.at)
	if r, ok := errors.AsType[*RefusedError](err); ok {
		s.recorder.Refused(audit.Entry{Who: audit.StrangerActor(edge.HostOf(remote.String())), What: "host.join",
			Target: "token " + req.TokenID, Reason: r.Reason})
	}
	if err != nil {
		return reply, err
	}
	s.Returned(reg.Host, remote)
	if err := s.admitted(ctx, ticket, reg, req.TokenID, remote); err != nil {
		return reply, err
	}
	reply.Enrollment = s.enrollmentOf(ctx, reg.Host)
	return reply, nil
}

// admitted notes a host that has joined. It may join again with the same key, as its
// answer was lost: that is one entry in the audit trail.
func (s *Server) admitted(ctx context.Context, ticket *joinTicket, reg enrol.Registration, token string, remote net.Addr) error {
	err := s.recorder.RecordOrKeep(ctx, audit.Entry{Who: audit.HostActor(string(reg.Host)), What: "host.join", Outcome: audit.Done, Key: "join/" + string(reg.Host),
		Target: "token " + token, Reason: fmt.Sprintf("%s from %s, mode %s", reg.Name, edge.HostOf(remote.String()), reg.Mode)})
	if err != nil {
		return err
	}
	s.joining.await(ticket, reg)
	return tell(context.WithoutCancel(ctx), s, func(o *owner) { // the host is stored, whether or not it waits
		for _, reg := range s.joining.take(reg) {
			if o.hosts[reg.Host] == nil {
				o.hosts[reg.Host] = &host{reg: o.shared.registration(reg)}
				o.enrol(o.hosts[reg.Host])
				o.dirty = true
			}
		}
	})
}

// Nonce is a challenge for Renew.
func (s *Server) Nonce() wire.Nonce { return s.desk.Nonce(time.Now()) }

// Renew gives a host a fresh JWT.
func (s *Server) Renew(ctx context.Context, req wire.RenewRequest, remote net.Addr) (wire.RenewReply, error) {
	reply, err := s.renew(ctx, req, remote)
	if r, ok := errors.AsType[*RefusedError](err); ok {
		s.recorder.Refused(audit.Entry{Who: audit.StrangerActor(edge.HostOf(remote.String())), What: "host.renew",
			Target: string(req.Host), Reason: r.Reason})
	}
	if err == nil {
		s.Returned(req.Host, remote)
		reply.Servers = s.topology.ServersFor(func() (fleet.Labels, error) {
			reg, err := s.store.Host(ctx, req.Host)
			return s.labelsOf(reg), err
		})
	}
	return reply, err
}

// NewToken makes a join token.
func (s *Server) NewToken(ctx context.Context, who audit.Actor, o enrol.TokenOptions) (wire.Token, enrol.Token, error) {
	o.By = who.String()
	if err := cmp.Or(checkClaims(o.Claims), s.checkShard(o.Labels)); err != nil {
		return wire.Token{}, enrol.Token{}, err
	}
	token, record, err := enrol.NewToken(s.identity.CA().Hash(), o, s.clock.Wall())
	if err != nil {
		return token, record, err
	}
	return token, record, s.act(ctx, who, "token.create", record.ID, func() (string, error) {
		return record.Terms(), s.store.AddToken(ctx, record)
	})
}

// Tokens lists every join token, newest first.
func (s *Server) Tokens(ctx context.Context) ([]api.Token, error) {
	tokens, err := s.store.Tokens(ctx)
	slices.SortFunc(tokens, func(a, b enrol.Token) int { return strings.Compare(b.ID, a.ID) })
	out := make([]api.Token, len(tokens))
	for i, t := range tokens {
		t = s.uses.Renewed(t, s.clock.Wall())
		t.Expires = s.WorksUntil(t.Expires, t.CAHash)
		hosts := s.uses.Hosts(t.ID)
		out[i] = api.Token{ID: t.ID, State: api.TokenState(t.State(len(hosts), s.clock.Wall())), Created: t.Created, Expires: t.Expires, Uses: t.Uses, Renew: t.Renew,
			Mode: api.Mode(t.Mode), Labels: t.Labels, Claims: t.Claims, By: t.By, Hosts: view.HostIDs(hosts), EphemeralSeconds: int64(t.Ephemeral / time.Second)}
	}
	return out, err
}

// RevokeToken makes a token worthless. Hosts that it let in stay.
func (s *Server) RevokeToken(ctx context.Context, who audit.Actor, id string) error {
	if _, err := fleet.ParseHostID(id); err != nil {
		return refuse(reason.NotFound, "run \"afloat token list\" to see the IDs", "cannot revoke token: %q is not a token ID", id)
	}
	return s.act(ctx, who, "token.revoke", id, func() (string, error) {
		err := s.store.ChangeToken(ctx, id, func(t enrol.Token) (enrol.Token, error) { t.Revoked = true; return t, nil })
		if errors.Is(err, store.ErrNotFound) {
			return "", refuse(reason.NotFound, "run \"afloat token list\" to see the IDs", "cannot revoke token: token %s not found", id)
		}
		return "", err
	})
}

// AddBundle checks a bundle file and puts it into the catalog.
func (s *Server) AddBundle(ctx context.Context, who audit.Actor, file []byte) (api.Bundle, error) {
	entry := store.CatalogEntry{Digest: bundle.DigestOf(file), Size: int64(len(file)), State: store.BundlePresent,
		Added: s.clock.Wall().UTC(), By: who.String()}
	err := s.act(ctx, who, "bundle.add", string(entry.Digest), func() (string, error) {
		b, err := bundle.Decode(file)
		if err != nil {
			return "", refuse(reason.InvalidBundle, "check the file with \"afloat bundle inspect\", then copy or build it again", "cannot add bundle: %v", err)
		}
		entry.Manifest = b.Manifest
		lists, err := s.publishers(ctx)
		if err != nil {
			return "", err
		}
		if entry.Signer, err = lists.Verify(b, entry.Digest); err != nil {
			return "", refuse(reason.UntrustedPublisher, "sign it with the publisher's current key; for a rotated key, add its withdrawal list first; "+
				"for another publisher, add its .pub file to the server's --publishers directory, and restart the server", "cannot add bundle: %v", err)
		}
		return b.Manifest.Name + " for " + b.Manifest.Kernel.String(), s.admitBundle(ctx, entry, file)
	})
	return asBundle(entry), err
}

// admitBundle stores a checked bundle. One name and kernel has at most one
// bundle that is not withdrawn, or a rollout could not tell which one is meant.
func (s *Server) admitBundle(ctx context.Context, entry store.CatalogEntry, file []byte) error {
	_, err := ask(ctx, s, func(o *owner) (struct{}, error) { return struct{}{}, o.roomFor(entry) })
	if err != nil {
		return err
	}
	err = s.store.AddBundle(ctx, entry, file)
	if errors.Is(err, store.ErrConflict) {
		return refuse(reason.BundleWithdrawn, "build the fix again under another --name", "cannot add bundle: %s was withdrawn", entry.Digest.Short())
	}
	if err != nil {
		return err
	}
	return tell(ctx, s, func(o *owner) { o.list(entry) })
}

func (o *owner) roomFor(entry store.CatalogEntry) error {
	if why := o.server.shard.Board().Withdrawn()[entry.Digest]; why != "" {
		return refuse(reason.BundleWithdrawn, "build the fix again under another --name", "cannot add bundle: %s", why)
	}
	if publisher := o.lists.WithdrawnBy(entry.Digest); publisher != "" {
		return refuse(reason.BundleWithdrawn, "build the fix again under another --name", "cannot add bundle: %s was withdrawn by publisher %s", entry.Digest.Short(), publisher)
	}
	for d, e := range o.catalog {
		if d != entry.Digest && e.State == store.BundlePresent && e.Manifest.Name == entry.Manifest.Name &&
			e.Manifest.Kernel == entry.Manifest.Kernel {
			return refuse(reason.BundleExists, "build or sign it under another --name, or run \"afloat bundle withdraw "+string(d)+" --reason WHY\"",
				"cannot add bundle: the catalog already has a different bundle named %s for %s (%s)", e.Manifest.Name, e.Manifest.Kernel, d.Short())
		}
	}
	return nil
}

// asBundle shows an entry of the catalog.
func asBundle(e store.CatalogEntry) api.Bundle {
	bootTest := api.BootTestNotRun
	if bundle.BootTestPassed(e.Manifest.Evidence.BootTest) {
		bootTest = api.BootTestPassed
	}
	return api.Bundle{Digest: api.Digest(e.Digest), State: api.BundleState(e.State), Size: e.Size, Signer: e.Signer, Added: e.Added,
		By: e.By, Withdrawn: e.Withdrawn, Reason: e.Reason, Manifest: view.Manifest(e.Manifest), BootTest: bootTest}
}

// Bundles lists the catalog, newest first.
func (s *Server) Bundles(ctx context.Context) ([]api.Bundle, error) {
	return look(ctx, s, func(o *owner) ([]api.Bundle, error) {
		out := make([]api.Bundle, 0, len(o.catalog))
		reverts := eligible.RevertsOf(o.state, o.view.Inventory)
		for d, e := range o.catalog {
			b := asBundle(e)
			if x, suspect := reverts.Suspect(d); suspect && e.State == store.BundlePresent {
				b.Suspect, b.Reason = true, "its patch set "+x.Clause()
			}
			if r := o.state.Reverted(d); r.Rollout != "" && e.State == store.BundlePresent {
				b.State, b.Suspect, b.Reason = "reverted", false, "rollout "+r.Rollout+": "+r.Reason
			}
			out = append(out, b)
		}
		slices.SortFunc(out, func(a, b api.Bundle) int {
			if c := b.Added.Compare(a.Added); c != 0 {
				return c
			}
			return strings.Compare(string(a.Digest), string(b.Digest))
		})
		return out, nil
	})
}

// Withdraw makes every host refuse a bundle, for ever. prefix may be the head of its digest.
func (s *Server) Withdraw(ctx context.Context, who audit.Actor, prefix, reason string) (api.Bundle, error) {
	var entry store.CatalogEntry
	err := s.act(ctx, who, "bundle.withdraw", prefix, func() (string, error) {
		d, err := s.FindBundle(ctx, prefix)
		if err != nil {
			return "", err
		}
		entry, err = s.changeBundle(ctx, d, func(e *store.CatalogEntry) {
			if e.State != store.BundleWithdrawn {
				e.State, e.Withdrawn, e.Reason = store.BundleWithdrawn, s.clock.Wall().UTC(), reason
			}
		})
		if err != nil {
			return "", err
		}
		return reason, nil
	})
	out := asBundle(entry)
	if err == nil && who.Kind != audit.ActorServer {
		since := s.clock.Now().Add(2 * keepTurn)
		out.Shards = s.shard.Await(ctx, func(b *plan.Board) []string { return b.SilentSince(since) })
	}
	return out, err
}

func (s *Server) changeBundle(ctx context.Context, d bundle.Digest, change func(*store.CatalogEntry)) (now store.CatalogEntry, err error) {
	s.changing.Lock()
	defer s.changing.Unlock()
	err = s.store.ChangeBundle(ctx, d, func(e store.CatalogEntry) (store.CatalogEntry, error) {
		change(&e)
		now = e
		return e, nil
	})
	if err != nil {
		return now, err
	}
	return now, tell(context.WithoutCancel(ctx), s, func(o *owner) {
		if o.list(now); now.State == store.BundleWithdrawn {
			o.nudgeAll()
		}
	})
}

func (o *owner) findBundle(prefix string) (bundle.Digest, error) {
	var found []bundle.Digest
	for d, e := range o.catalog {
		if e.Manifest.Name == prefix {
			return o.bundleNamed(prefix)
		}
		if prefix != "" && (string(d) == prefix || strings.HasPrefix(d.Hex(), prefix)) {
			found = append(found, d)
		}
	}
	switch len(found) {
	case 0:
		return o.bundleNamed(prefix)
	case 1:
		return found[0], nil
	}
	return "", refuse(reason.AmbiguousName, "use a longer prefix of the digest", "digest prefix %q is ambiguous: it matches %d bundles", prefix, len(found))
}

// bundleNamed finds the bundle of a patch set that was built for one kernel.
func (o *owner) bundleNamed(name string) (bundle.Digest, error) {
	var found []bundle.Digest
	var names []string
	for d, e := range o.catalog {
		if names = append(names, e.Manifest.Name); e.Manifest.Name == name {
			found = append(found, d)
		}
	}
	switch len(found) {
	case 0:
		return "", notFound(cmp.Or(nearest.DidYouMean(name, names), "run \"afloat bundle list\""), "bundle", name)
	case 1:
		return found[0], nil
	}
	return "", refuse(reason.AmbiguousName, "use a digest from \"afloat bundle list\"", "bundle name %q is ambiguous: %d bundles have it, one per kernel", name, len(found))
}

// OpenBundle opens a bundle for download. Withdrawn ones are refused.
func (s *Server) OpenBundle(ctx context.Context, d bundle.Digest) (*os.File, error) {
	if err := d.Validate(); err != nil {
		return nil, refuse(reason.InvalidRequest, "", "cannot serve bundle: %v", err)
	}
	state, err := ask(ctx, s, func(o *owner) (store.BundleState, error) {
		if slices.Contains(o.lists.Offered(wire.Protocol), d) {
			return store.BundlePresent, nil
		}
		return o.catalog[d].State, nil
	})
	switch {
	case err != nil:
		return nil, err
	case state == store.BundleWithdrawn:
		return nil, refuse(reason.BundleWithdrawn, "", "bundle %s was withdrawn", d.Short())
	case state == "":
		return nil, store.ErrNotFound
	}
	return s.store.OpenBundle(ctx, d)
}
