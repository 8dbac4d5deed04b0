package vendorpatch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/model/vendors"
)

// ksplice drives Oracle's Uptrack. The level is the effective kernel version, and only the offline
// client can choose it.
type ksplice struct{ *Host }

var (
	kspliceUpdate = lazy.Regexp(`(?m)^\[\w+\] .*`)
	effectiveNow  = lazy.Regexp(`Effective kernel version is (\S+)`)
	effectiveLine = lazy.Regexp(`(?m)^([0-9][^/\s]*)/#.*`)
	architecture  = lazy.Regexp(`\.(x86_64|aarch64)$`)
	autoinstall   = lazy.Regexp(`(?mi)^\s*autoinstall\s*=\s*(yes|true|on|1)\s*$`)
)

func (k ksplice) running(ctx context.Context, l loaded) (string, vendors.CVEs, error) {
	if len(l.of(vendors.Ksplice)) == 0 {
		return "", "", nil
	}
	out, err := k.Run(ctx, "uptrack-show")
	updates := kspliceUpdate().FindAllString(out, -1)
	if err != nil || len(updates) == 0 {
		return "", "", err
	}
	// A tripwire reports attempts to use a CVE, and fixes nothing.
	fixes := slices.DeleteFunc(updates, func(line string) bool { return strings.Contains(line, "Known exploit detection") })
	for i, line := range fixes {
		fixes[i], _, _ = strings.Cut(line, ": ") // the description may mention other CVEs
	}
	cves := vendors.FindCVEs(strings.Join(fixes, "\n"))
	m := effectiveNow().FindStringSubmatch(out)
	if m == nil {
		return "", cves, errors.New("uptrack-show names no effective kernel version")
	}
	return architecture().ReplaceAllString(m[1], ""), cves, nil
}

// effective returns the argument of --effective for each level.
func (k ksplice) effective(ctx context.Context) (map[string]string, error) {
	out, err := k.Run(ctx, "uptrack-upgrade", "--list-effective")
	all := map[string]string{}
	for _, m := range effectiveLine().FindAllStringSubmatch(out, -1) {
		all[architecture().ReplaceAllString(m[1], "")] = strings.TrimSpace(m[0])
	}
	if err != nil {
		err = fmt.Errorf("%w (choosing a level needs Ksplice's offline client)", err)
	}
	return all, err
}

func (k ksplice) offered(ctx context.Context) ([]string, error) {
	booted, unknown := k.Options.Running()
	all, err := k.effective(ctx)
	delete(all, architecture().ReplaceAllString(booted, ""))
	return slices.Collect(maps.Keys(all)), cmp.Or(err, unknown)
}

// save has nothing to keep: the offline client has every level on the host.
func (ksplice) save(context.Context) error { return nil }

func (k ksplice) removeAll(ctx context.Context) error {
	_, err := k.Run(ctx, "uptrack-remove", "-y", "--all")
	return err
}

func (k ksplice) set(ctx context.Context, level string) error {
	if level == "" {
		return k.removeAll(ctx)
	}
	now, _, unknown := k.Running(ctx, vendors.Ksplice)
	if now == level {
		return nil
	}
	all, err := k.effective(ctx)
	if err != nil || all[level] == "" {
		return cmp.Or(err, fmt.Errorf("uptrack-upgrade does not list level %s", level))
	}
	if unknown != nil || vendors.Older(level, now) {
		if err := k.removeAll(ctx); err != nil {
			return err
		}
	}
	_, err = k.Run(ctx, "uptrack-upgrade", "-y", "--effective="+all[level])
	return err
}

func (k ksplice) autoUpdate(context.Context) string {
	if settings, _ := k.read("etc/uptrack/uptrack.conf"); autoinstall().MatchString(settings) {
		return "autoinstall in /etc/uptrack/uptrack.conf"
	}
	return ""
}

// guard is not /etc/uptrack/disable, because the client refuses every change while that file exists.
func (ksplice) guard() (string, string) { return unitGuard("uptrack.service") }
