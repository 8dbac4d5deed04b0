package publishcmd

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/builder/advisory"
	"github.com/afloat-project/afloat/internal/builder/kit"
	"github.com/afloat-project/afloat/internal/builder/publish"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/server/view"
)

// maxTargets bounds the kernels of one feed, which are the hosts' own claims.
const maxTargets = 60

// Targets implements publish.Backend.
func (b *backend) Targets(ctx context.Context) ([]publish.Target, error) {
	cached, err := b.cache.List()
	if err != nil {
		return nil, err
	}
	var groups []api.HostGroup
	if b.settings.Server != "" {
		if groups, err = hostGroups(ctx, b.settings); err != nil {
			return nil, err
		}
	}
	targets := targetsOf(b.settings, groups, cached)
	if len(targets) > maxTargets {
		return nil, cmdutil.WithHint(fmt.Errorf("too many kernels: %d (limit: %d)", len(targets), maxTargets), "narrow the hosts with the select setting")
	}
	return targets, nil
}

// hostGroups returns the selected hosts that can take a live patch.
func hostGroups(ctx context.Context, s publish.Settings) ([]api.HostGroup, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	client, err := dial(s)
	if err != nil {
		return nil, err
	}
	arm64, err := client.HostGroups(ctx, "host.arch=arm64") // != would also omit agents that report no architecture
	if err != nil {
		return nil, err
	}
	groups, err := client.HostGroups(ctx, s.Select)
	return slices.DeleteFunc(groups, func(g api.HostGroup) bool {
		return g.Kernel.Release == "" || slices.ContainsFunc(arm64, func(a api.HostGroup) bool { return a.Kernel == g.Kernel })
	}), err
}

func dial(s publish.Settings) (*api.Client, error) {
	if !advisory.IsURL(s.Server) {
		return cmdutil.Dial(s.Server), nil
	}
	key, err := input.Secret(s.APIKeyFile)
	if err != nil {
		return nil, cmdutil.WithHint(fmt.Errorf("read apiKeyFile: %w", err), `to create a read-only key, run "afloat access create publisher"`)
	}
	ca, err := cmdutil.ReadProxyCA(s.CA)
	if err != nil {
		return nil, err
	}
	key, _, _ = strings.Cut(key, "\n") // "afloat access create" prints advice below the key
	return cmdutil.Login{Server: s.Server, Key: key, CA: ca}.Client()
}

// targetsOf returns the kernels that hosts run, then those that they will boot next, then those
// that the settings list. Each appears once, with the modules of all hosts that may run it.
func targetsOf(s publish.Settings, groups []api.HostGroup, cached []kit.Entry) []publish.Target {
	var targets []publish.Target
	add := func(name string, id kernel.ID, h cve.Host, loaded []api.Digest) {
		i := slices.IndexFunc(targets, func(t publish.Target) bool { return t.Name == name })
		if i < 0 {
			i, targets = len(targets), append(targets, publish.Target{Name: name, ID: id, Host: cve.Host{Modules: map[string]bool{}, Live: map[cve.ID]bool{}, NoNamespaces: true}})
		}
		merge(&targets[i].Host, h)
		for _, d := range loaded {
			targets[i].Loaded = append(targets[i].Loaded, bundle.Digest(d))
		}
	}
	hosts := view.CVEGroups(groups)
	for i, g := range hosts {
		add(kit.NameOf(g.Kernel, cached), g.Kernel, g.Host, groups[i].Bundles)
	}
	// named prefers a target or kit of that release, which may be pinned to a package version.
	named := func(release, otherwise string) string {
		var names []string
		for _, t := range targets {
			names = append(names, t.Name)
		}
		for _, e := range cached {
			names = append(names, e.Kernel)
		}
		if i := slices.IndexFunc(names, func(name string) bool { ref, _ := kit.ParseRef(name); return ref.Release == release }); i >= 0 {
			return names[i]
		}
		return otherwise
	}
	for i, g := range hosts {
		g.Host.Live = nil
		for _, release := range groups[i].NextKernels {
			add(named(release, kit.DistroOf(g.Kernel)+":"+release), kernel.ID{}, g.Host, nil)
		}
	}
	for _, k := range s.Kernels {
		name := k.String()
		if k.Version == "" {
			name = named(k.Release, name)
		} else if i := slices.IndexFunc(cached, func(e kit.Entry) bool { return e.Kernel+"="+e.Package == name }); i >= 0 {
			name = cached[i].Kernel
		}
		add(name, kernel.ID{}, listedHost(s.Modules), nil)
	}
	return targets
}

// merge makes into as exposed as h. It ignores blocked modules, because a shield is no fix.
func merge(into *cve.Host, h cve.Host) {
	if h.Modules == nil {
		into.Modules = nil // unknown, so every module counts as loaded
	} else if into.Modules != nil {
		maps.Copy(into.Modules, h.Modules)
	}
	maps.Copy(into.Live, h.Live)
	into.NoNamespaces = into.NoNamespaces && h.NoNamespaces
}

func listedHost(modules []string) (h cve.Host) {
	if modules != nil {
		h.Modules = map[string]bool{}
	}
	for _, name := range modules {
		h.Modules[kernel.ModuleName(name)] = true
	}
	return h
}
