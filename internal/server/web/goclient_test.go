package web

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
)

func collect[T any](t *testing.T, fetch func(context.Context, api.PageOptions) (api.Page[T], error)) (all []T) {
	t.Helper()
	for item, err := range api.Items(t.Context(), 1, fetch) {
		must(t, err)
		all = append(all, item)
	}
	return all
}

func TestGoClientResourcesAndPages(t *testing.T) {
	t.Parallel()
	f, ctx := newFleet(t), t.Context()
	c, err := api.NewHTTPSClient(api.HTTPSConfig{URL: f.site.base, Key: f.withKey("ci", "admin", "").key})
	must(t, err)
	f.join("explain", "web")
	f.join("web2.example.org", "web")
	f.join("db1", "db")
	f.publish("fix")
	f.publish("other")
	f.start("retired", "fix", "team=web")

	hosts := collect(t, func(ctx context.Context, o api.PageOptions) (api.Page[api.Host], error) {
		return c.HostsPage(ctx, "team=web", o)
	})
	members := collect(t, func(ctx context.Context, o api.PageOptions) (api.Page[api.RolloutHost], error) {
		return c.RolloutHostsPage(ctx, "retired", o)
	})
	tokens := collect(t, c.TokensPage)
	got := []int{len(hosts), len(members), len(tokens), len(collect(t, c.BundlesPage)), len(collect(t, c.RolloutsPage)), len(collect(t, c.KeysPage)), len(collect(t, c.RebootDebtsPage))}
	if want := []int{2, 2, 4, 2, 1, 1, 0}; !slices.Equal(got, want) {
		t.Fatalf("the lists have %v items, want %v", got, want)
	}
	for _, want := range hosts {
		if h, err := c.Host(ctx, want.Name); err != nil || h.ID != want.ID {
			t.Errorf("%s: %+v, %v", want.Name, h, err)
		}
	}
	if h, err := c.SetHostMode(ctx, "db1", api.ModeObserve); err != nil || h.Mode != api.ModeObserve {
		t.Errorf("mode: %+v, %v", h, err)
	}
	if h, err := c.LabelHost(ctx, "db1", api.LabelChange{Set: map[string]string{"rack": "a"}}); err != nil || h.Labels["rack"] != "a" {
		t.Errorf("labels: %+v, %v", h, err)
	}
	if r, err := c.RolloutStatus(ctx, "retired"); err != nil || r.ID != "r1" {
		t.Errorf("rollout: %+v, %v", r, err)
	}
	if b, err := c.Bundle(ctx, "other"); err != nil || b.Manifest.Name != "other" {
		t.Errorf("bundle: %+v, %v", b, err)
	}
	if token, err := c.Token(ctx, tokens[1].ID); err != nil || token.ID != tokens[1].ID {
		t.Errorf("token: %+v, %v", token, err)
	}
	if key, err := c.Key(ctx, "ci"); err != nil || key.Role != api.RoleAdmin {
		t.Errorf("key: %+v, %v", key, err)
	}
	for _, name := range []string{"absent", "..", "../status", "db1/explanation", "db1?x", "%"} {
		_, err := c.Host(ctx, name)
		if e, ok := errors.AsType[*api.StatusError](err); !ok || e.Status != http.StatusNotFound || !strings.Contains(e.Message, strconv.Quote(name)) {
			t.Errorf("host %q: %v", name, err)
		}
	}
}
