package image

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/durable"
	"github.com/afloat-project/afloat/internal/builder/kit"
)

// Release is a Debian release that a full guest can run.
type Release struct {
	codename string
	series   string // of its kernels
}

// Releases are the supported releases, by number.
var Releases = map[string]Release{"12": {"bookworm", "6.1"}, "13": {"trixie", "6.12"}}

// Lists are apt's package lists for a release, kept apart from this machine's.
type Lists struct {
	dir      string
	releases []Release
}

// ListsOf returns the lists of some releases in the cache. They are empty until Update has run.
func ListsOf(cache *kit.Cache, releases ...Release) Lists {
	name := "apt"
	for _, r := range releases {
		name += "-" + r.codename
	}
	return Lists{filepath.Join(cache.Dir, "images", name), releases}
}

// Config returns the path of the configuration file that makes apt use the lists.
func (l Lists) Config() string { return filepath.Join(l.dir, "apt.conf") }

// Update downloads the lists from the Debian mirrors that this machine uses.
func (l Lists) Update(ctx context.Context) error {
	if err := l.update(ctx); err != nil {
		return fmt.Errorf("download the package lists of %s: %w", l.releases[0].codename, err)
	}
	return nil
}

func (l Lists) update(ctx context.Context) error {
	targets, err := exec.CommandContext(ctx, "apt-get", "indextargets", "--format", "$(SITE) $(CODENAME)", "Created-By: Packages", "Origin: Debian").Output()
	if err != nil {
		return fmt.Errorf("apt-get indextargets: %w", err)
	}
	sources := l.sources(string(targets))
	if sources == "" {
		return kit.ErrNoArchive
	}
	if err := os.MkdirAll(filepath.Join(l.dir, "lists", "partial"), 0o755); err != nil {
		return err
	}
	unlock, err := kit.Lock(ctx, l.dir+".lock")
	if err != nil {
		return err
	}
	defer unlock()
	if err := l.configure(sources); err != nil {
		return err
	}
	if out, err := exec.CommandContext(ctx, "apt-get", "-c", l.Config(), "-q", "--error-on=any", "update").CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// configure replaces apt's files whole, because other labs read them without the lock.
func (l Lists) configure(sources string) error {
	const config = `Dir::Etc::sourcelist "%[1]s/sources.list";
Dir::Etc::sourceparts "-";
Dir::State::lists "%[1]s/lists";
Dir::State::status "/dev/null";
Dir::Cache "%[1]s";
`
	for path, text := range map[string]string{filepath.Join(l.dir, "sources.list"): sources, l.Config(): fmt.Sprintf(config, l.dir)} {
		if err := durable.Write(path, []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// sources converts this machine's sources, as lines of "SITE CODENAME", to the releases' main and security suites.
func (l Lists) sources(targets string) string {
	var lines []string
	for target := range strings.Lines(targets) {
		site, codename, _ := strings.Cut(strings.TrimSpace(target), " ")
		base, _, _ := strings.Cut(codename, "-")
		if suffix := codename[len(base):]; suffix == "" || suffix == "-security" {
			for _, r := range l.releases {
				lines = append(lines, fmt.Sprintf("deb %s %s%s main\n", site, r.codename, suffix))
			}
		}
	}
	slices.Sort(lines)
	return strings.Join(slices.Compact(lines), "")
}

// suppliers returns r, followed by the earlier release that has the kernel if r does not.
func (r Release) suppliers(kernel string) []Release {
	earlier := Releases["12"]
	if ref, err := kit.ParseRef(kernel); err == nil && r != earlier && ref.Series() == earlier.series {
		return []Release{r, earlier}
	}
	return []Release{r}
}

// ofRelease returns the recipe for s.Release. The lists are updated only if an image has to be
// built, so that an existing image needs no network and is not replaced with each new kernel.
func (s Spec) ofRelease(ctx context.Context, cache *kit.Cache, dir string) (recipe, error) {
	lists := ListsOf(cache, s.Release.suppliers(s.Kernel)...)
	resolve := func() (recipe, error) {
		offers, err := kit.AvailableWith(ctx, "-c", lists.Config())
		if err != nil {
			return recipe{}, err
		}
		p, err := choose(offers, s.Kernel, s.Release.series)
		return recipe{kernels: p, packages: s.Packages, codename: s.Release.codename, aptConfig: lists.Config()}, err
	}
	if r, err := resolve(); err == nil {
		if _, err := os.Stat(r.path(dir)); err == nil {
			return r, nil
		}
	}
	if err := lists.Update(ctx); err != nil {
		return recipe{}, err
	}
	return resolve()
}
