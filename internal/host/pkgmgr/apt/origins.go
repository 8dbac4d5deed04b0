package apt

import (
	"context"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/standalone"
)

// PendingFrom returns the updates that would be pending if the host had only the allowed archives.
// pending is the result of Pending.
func (m manager) PendingFrom(ctx context.Context, pending []packages.Update, allows func(standalone.Archive) bool) ([]packages.Update, error) {
	lists, err := m.archives(ctx)
	if err != nil {
		return nil, err
	}
	allowed := map[string]bool{}
	var hidden, ids []string
	for name, a := range lists {
		allowed[name] = allows(a.described())
		if !allowed[name] {
			hidden = append(hidden, a.file)
		}
	}
	if len(hidden) == 0 {
		return pending, nil
	}
	for _, u := range pending {
		ids = append(ids, idOf(u.Package))
	}
	policies, err := m.policies(ctx, ids)
	if err != nil {
		return nil, err
	}
	var kept []packages.Update
	for _, u := range pending {
		p := policies[idOf(u.Package)]
		usable := func(version string) bool {
			return older(u.Installed, version) && slices.ContainsFunc(p.versions[version].lists, func(name string) bool { return allowed[name] })
		}
		switch {
		case usable(u.Version):
			kept = append(kept, u)
		case slices.ContainsFunc(p.offered(), usable):
			// Another version may have other dependencies, so apt has to resolve again.
			return m.pendingWithout(ctx, hidden)
		}
	}
	return kept, nil
}

func (a *archive) described() standalone.Archive {
	d := standalone.Archive{Origin: a.origin, Label: a.label, Suite: a.suite, Codename: a.codename, Component: a.component}
	if u, err := url.Parse(a.uri); err == nil {
		d.Site = u.Hostname()
	}
	return d
}

// pendingWithout is Pending with a copy of apt's lists in which some files are empty. Unlike pins,
// that tells any two archives apart, and leaves the administrator's pins in force.
func (m manager) pendingWithout(ctx context.Context, hidden []string) ([]packages.Update, error) {
	dir, err := m.scratchLists()
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }() // scratchLists removes what remains
	lists := filepath.Dir(hidden[0])
	entries, err := os.ReadDir(lists)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		from, to := filepath.Join(lists, e.Name()), filepath.Join(dir, e.Name())
		switch {
		case !slices.Contains(hidden, from):
			err = os.Symlink(from, to)
		case strings.HasSuffix(to, "Packages"):
			err = safefile.WriteFile(to, nil, 0o600)
		default: // compressed
			err = safefile.WriteFile(strings.TrimSuffix(to, filepath.Ext(to)), nil, 0o600)
		}
		if err != nil {
			return nil, err
		}
	}
	run, options := m.Run, []string{"-o", "Dir::State::lists=" + dir, "-o", "Dir::Cache::pkgcache=", "-o", "Dir::Cache::srcpkgcache=" + filepath.Join(dir, "cache.bin")}
	m.Run = func(ctx context.Context, name string, args ...string) (string, error) {
		if strings.HasPrefix(name, "apt-") {
			args = slices.Concat(args, options)
		}
		return run(ctx, name, args...)
	}
	list, err := m.Pending(ctx)
	return list.Updates, err
}

// scratchLists makes a directory beside the cache, since apt cannot see the agent's private /tmp.
// It removes those that killed processes have left.
func (m manager) scratchLists() (string, error) {
	const pattern = "apt-lists-*"
	parent := filepath.Dir(m.Cache.Dir)
	left, _ := filepath.Glob(filepath.Join(parent, pattern)) // leftovers cost only space
	for _, dir := range left {
		if info, err := os.Stat(dir); err == nil && time.Since(info.ModTime()) > time.Hour {
			_ = os.RemoveAll(dir)
		}
	}
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return "", err
	}
	return os.MkdirTemp(parent, pattern)
}
