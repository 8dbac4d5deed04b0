package identity

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/contact"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/refusal"
)

// ServerKeys returns the generations of the server's keys, and who depends on the old ones.
func (s *Manager) ServerKeys(ctx context.Context) (api.ServerKeys, error) {
	keys := s.keys.Keys()
	v := api.ServerKeys{Generations: generations(keys), Tokens: []api.CredentialLife{}, Keys: []api.CredentialLife{}}
	err := errors.Join(s.addDependentHosts(ctx, keys, &v), s.addDependentCredentials(ctx, keys, &v))
	return v, err
}

func generations(keys *enrol.Keyring) (all []api.KeyGeneration) {
	for _, g := range keys.All {
		all = append(all, api.KeyGeneration{Number: g.Number, CAHash: g.CAHash, OrderKey: g.OrderKeyID(), Created: g.Created, Expires: g.Cert.NotAfter,
			Retired: g.Retired, CA: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: g.Cert.Raw}))})
	}
	return all
}

func (s *Manager) addDependentHosts(ctx context.Context, keys *enrol.Keyring, v *api.ServerKeys) error {
	const named = 5
	add := func(to *api.HostSample, h *contact.Host) {
		to.Count++
		to.Names = append(to.Names, h.Name())
		slices.Sort(to.Names)
		to.Names = to.Names[:min(len(to.Names), named)]
	}
	current := keys.Newest().OrderKeyID()
	err := s.loop.Walk(ctx, func(_ *loop.Fleet, h *contact.Host) {
		switch trusted := h.Status().Report.OrderKey; {
		case h.Agentless(), trusted == current:
		case trusted == "":
			add(&v.OlderAgents, h)
		default:
			add(&v.Pending, h)
		}
	})
	if err != nil {
		return err
	}
	v.FleetLock, err = loop.Look(ctx, s.loop.Reader, func(f *loop.Fleet) (all api.HostSample, _ error) {
		for _, h := range f.Hosts.Agentless() {
			if h.Enrolled() {
				add(&all, h)
			}
		}
		return all, nil
	})
	return err
}

func (s *Manager) addDependentCredentials(ctx context.Context, keys *enrol.Keyring, v *api.ServerKeys) error {
	pinsOld := func(caHash string) bool {
		g := keys.Pinned(caHash)
		return g != nil && g.Active() && g != keys.Newest()
	}
	now := s.clock.Wall()
	tokens, tokensErr := s.store.Tokens(ctx)
	for _, t := range tokens {
		t = s.uses.Renewed(t, now)
		if pinsOld(t.CAHash) && t.State(len(s.uses.Hosts(t.ID)), now) == enrol.Valid {
			v.Tokens = append(v.Tokens, tokenLife(t))
		}
	}
	access, accessErr := s.store.AllAccess(ctx)
	for _, a := range access {
		if pinsOld(a.CAHash) && !a.Revoked && now.Before(a.Expires) {
			v.Keys = append(v.Keys, keyLife(a))
		}
	}
	for _, list := range [][]api.CredentialLife{v.Tokens, v.Keys} {
		slices.SortFunc(list, func(a, b api.CredentialLife) int { return strings.Compare(a.ID, b.ID) })
	}
	return errors.Join(tokensErr, accessErr)
}

// RotateKeys creates a new generation of keys, and tells the hosts.
func (s *Manager) RotateKeys(ctx context.Context, who audit.Actor, why string) (api.ServerKeys, error) {
	err := s.auditor.Act(ctx, who, "server.rotate-keys", "", func() (string, error) {
		if err := s.checkPeersFollow(); err != nil {
			return "", err
		}
		if err := s.topology.Resources().SyncKeys(ctx, enrol.Rotate(s.clock.Wall())); err != nil {
			return "", err
		}
		g := s.keys.Keys().Newest()
		return withReason(fmt.Sprintf("generation %d: CA %s, order key %s", g.Number, g.CAHash, g.OrderKeyID()), why), nil
	})
	if err == nil {
		err = s.loop.Edit(ctx, func(f *loop.Editor) { f.Roster.NudgeAll() })
	}
	if err != nil {
		return api.ServerKeys{}, err
	}
	return s.ServerKeys(ctx)
}

// checkPeersFollow refuses a rotation during an upgrade of the cluster: an older server would keep the old keys.
func (s *Manager) checkPeersFollow() error {
	var status api.Status
	s.topology.Describe(&status)
	for _, peer := range status.Servers {
		if !peer.Away && peer.Version != s.version {
			return refusal.New(reason.InvalidRequest, "upgrade all servers and gateways first",
				"cannot rotate the keys: server %s runs version %s, but the leader runs %s", peer.Node, peer.Version, s.version)
		}
	}
	return nil
}

// RetireKeys retires all generations but the newest. It returns who depended on them.
func (s *Manager) RetireKeys(ctx context.Context, who audit.Actor, req api.RetireKeysRequest) (v api.ServerKeys, err error) {
	err = s.auditor.Act(ctx, who, "server.retire-keys", "", func() (string, error) {
		keys := s.keys.Keys()
		if len(keys.Active()) == 1 {
			return "", refusal.New(reason.InvalidRequest, `run "afloat server rotate-keys" first`, "there are no old keys to retire")
		}
		if v, err = s.ServerKeys(ctx); err != nil {
			return "", err
		}
		record := fmt.Sprintf("all keys before generation %d", keys.Newest().Number)
		if dependents := describeDependents(v); dependents != "" {
			if !req.Force {
				return "", refusal.New(reason.InvalidRequest, `run "afloat server keys" to list them; to cut them off, add --force`,
					"cannot retire the old keys: they are still needed by %s", dependents)
			}
			record += ", cutting off " + dependents
		}
		retire := enrol.Retire(keys.Newest().Number, s.lease.Epoch(), s.clock.Wall())
		return withReason(record, req.Reason), s.topology.Resources().SyncKeys(ctx, retire)
	})
	s.forgetLifetimes()
	v.Generations = generations(s.keys.Keys())
	return v, err
}

// describeDependents counts what a retirement cuts off. It returns "" for nothing.
func describeDependents(v api.ServerKeys) string {
	var parts []string
	add := func(n int, noun, detail string) {
		if n > 0 {
			parts = append(parts, humanize.Count(n, noun)+detail)
		}
	}
	add(v.OlderAgents.Count, "host", " with an older agent")
	add(v.FleetLock.Count, "FleetLock host", "")
	add(len(v.Tokens), "join token", "")
	add(len(v.Keys), "API key", "")
	return strings.Join(parts, ", ")
}

func withReason(record, why string) string { return strings.TrimSuffix(record+": "+why, ": ") }
