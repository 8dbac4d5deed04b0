package dnf

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
)

var (
	errLocked       = errors.New(`dnf is locked to one release of Amazon Linux, and sees no later updates; write "latest" to /etc/dnf/vars/releasever and run "dnf makecache"`)
	errNoKernel     = errors.New(`no enabled repository has the distribution's kernel; check "dnf repolist", and on RHEL the registration with "subscription-manager repos --list-enabled"`)
	errOldKernel    = errors.New("the enabled repositories no longer get the distribution's fixes")
	errMinorRelease = errors.New(`dnf is locked to a minor release of RHEL, whose updates end with the next one; enable the EUS repositories, or run "subscription-manager release --unset" and remove /etc/dnf/vars/releasever`)
)

// CheckRelease returns an error if the repositories of the host below root can be refreshed, but miss
// its distribution's fixes.
func CheckRelease(ctx context.Context, pm pkgmgr.Manager, root string, on packages.Platform, now time.Time) error {
	if m, isDNF := pm.(manager); isDNF && slices.Contains([]string{"rhel", "rocky", "almalinux", "centos", "ol"}, on.OS) {
		return m.checkRHEL(ctx, now)
	}
	if on.OS == "amzn" && on.Release != "2" {
		return checkAmazon(root)
	}
	return nil
}

// checkAmazon requires the latest release. Since Amazon Linux 2023, each dated release has
// repositories of its own, and dnf uses those of the installed one.
func checkAmazon(root string) error {
	for _, dir := range []string{"etc/dnf/vars", "etc/yum/vars"} { // in dnf's order of precedence
		if value, err := safefile.Bytes(filepath.Join(root, dir, "releasever"), input.MaxSettings); err == nil {
			if strings.TrimSpace(string(value)) == "latest" {
				return nil
			}
			break
		}
	}
	return errLocked
}

// maxKernelAge is the age of the newest kernel from which repositories count as ended.
// Maintained releases get a kernel every few weeks.
const maxKernelAge = 120 * 24 * time.Hour

// checkRHEL looks at the kernels that the repositories offer, and not at the registration: hosts
// that use a mirror or a cloud's update service get fixes without one.
func (m manager) checkRHEL(ctx context.Context, now time.Time) error {
	kernels := func(options ...string) (string, error) {
		out, err := m.dnf(ctx, slices.Concat(m.dialect().unlocked, []string{"repoquery", "--cacheonly", "--quiet", anyRepository, "kernel"}, options)...)
		if err != nil {
			return "", fmt.Errorf("cannot list the repositories' kernels: %w", err)
		}
		return strings.TrimSpace(out), nil
	}
	times, err := kernels("--queryformat", "%{buildtime}\n")
	if err != nil {
		return err
	}
	if times == "" {
		return errNoKernel
	}
	if locations, _ := kernels("--location"); lockedToMinorRelease(locations) { // without addresses, the age still tells
		return errMinorRelease
	}
	var newest time.Time
	for line := range strings.Lines(times) {
		if built, err := time.Parse("2006-01-02 15:04", strings.TrimSpace(line)); err == nil && built.After(newest) {
			newest = built
		}
	}
	if !newest.IsZero() && now.Sub(newest) > maxKernelAge {
		return fmt.Errorf("%w: their newest kernel is from %s; check the host's subscription, release lock and mirror", errOldKernel, humanize.Date(newest))
	}
	return nil
}

// contentPath matches the stream and the minor release in an address of Red Hat's CDN, Satellite or RHUI.
var contentPath = lazy.Regexp(`/content/(\w+)/rhel\d+/(?:rhui/)?\d+(?:\.(\d+))?/`)

// lockedToMinorRelease reports whether all of Red Hat's addresses are those of a minor release in the
// standard stream. Streams such as EUS get fixes for a locked release, and so does the last one, x.10.
func lockedToMinorRelease(locations string) bool {
	paths := contentPath().FindAllStringSubmatch(locations, -1)
	return len(paths) > 0 && !slices.ContainsFunc(paths, func(p []string) bool { return p[1] != "dist" || p[2] == "" || p[2] == "10" })
}
