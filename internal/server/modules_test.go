package server

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/contact"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

// wanted says whether the server asks the host for its list of modules.
func (g *guest) wanted(t *testing.T) bool {
	t.Helper()
	m, err := g.nc.RequestMsg(&nats.Msg{Subject: wire.OrdersSubject(g.id), Header: nats.Header{wire.HeaderProtocol: {"2"}}}, contact.AskAgain)
	if err != nil {
		t.Fatal(err)
	}
	var o wire.Orders
	if err := wire.Decode(m.Data, &o); err != nil {
		t.Fatal(err)
	}
	return o.Modules
}

func TestGroupsListTheKernelsThatHostsWillBoot(t *testing.T) {
	s := start(t, t.TempDir(), nil)
	for _, next := range []string{"6.1.0-56-amd64", "", "6.1.0-56-amd64"} {
		s.join(t, enrol.TokenOptions{}).say(t, func(r *wire.Report) { r.Pending.Kernel = next })
	}
	all, err := s.Running(t.Context(), fleet.Selector{})
	if err != nil || len(all) != 1 || !slices.Equal(all[0].NextKernels, []string{"6.1.0-56-amd64"}) {
		t.Errorf("got %+v, %v", all, err)
	}
}

// TestOneHostListsModulesForAll: of the hosts that have the same modules one sends their names.
func TestOneHostListsModulesForAll(t *testing.T) {
	s := start(t, t.TempDir(), nil)
	a, b := s.join(t, enrol.TokenOptions{}), s.join(t, enrol.TokenOptions{})
	names := []string{"ext4", "nf_tables"}
	digest := wire.DigestModules(names)
	for _, g := range []*guest{a, b} {
		g.say(t, func(r *wire.Report) { r.Modules.Digest = digest })
	}
	if !a.wanted(t) || b.wanted(t) || !a.wanted(t) {
		t.Error("want one host asked for the list, and only that")
	}
	groups := func() [][]string {
		all, err := s.Running(t.Context(), fleet.Selector{})
		if err != nil {
			t.Fatal(err)
		}
		var out [][]string
		for _, g := range all {
			if len(g.Hosts) != 2 {
				t.Errorf("%d hosts in a group, want both", len(g.Hosts))
			}
			out = append(out, g.Modules.Loaded)
		}
		return out
	}
	if diff := cmp.Diff([][]string{nil}, groups()); diff != "" {
		t.Error(diff)
	}
	a.say(t, func(r *wire.Report) { r.Modules = wire.Modules{Digest: digest, Loaded: slices.Clone(names)} })
	if diff := cmp.Diff([][]string{names}, groups()); diff != "" {
		t.Error(diff)
	}
	if a.wanted(t) || b.wanted(t) {
		t.Error("a list that the server has is asked for")
	}
}

// TestForeignListIsRefused: nobody can say what the hosts of another digest have loaded.
func TestForeignListIsRefused(t *testing.T) {
	r := wire.Report{Version: wire.Version, Host: "01arz3ndektsv4rrffq69g5fav", Boot: "b", Modules: wire.Modules{Digest: wire.DigestModules([]string{"ext4"}), Loaded: []string{"xfs"}}}
	data, err := json.Marshal(r)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := wire.DecodeReport(data); err == nil {
		t.Error("a list under another list's digest is taken")
	}
}
