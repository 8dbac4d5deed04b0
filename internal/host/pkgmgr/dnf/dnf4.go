package dnf

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/model/packages"
)

func dnf4() dialect {
	return dialect{
		strict:   []string{"--setopt=exit_on_lock=True", "--setopt=strict=True"},
		unlocked: []string{"--disableexcludes=all", "--disableplugin=versionlock"},
		steps:    []string{"--verbose"},
		fetch:    []string{"--downloadonly"}, destination: "--destdir=",
		dependency: "remove",
		log:        "/var/log/dnf.rpm.log",
		plugins:    "usr/lib/python3*/*-packages/dnf-plugins",
		lockFile:   "etc/dnf/plugins/versionlock.list", lockEntry: `(?m)^(\d+:)?%s-\d[^-\s]*-[^-\s]+\.\*\s*$`,
		lockedVersion: `(?m)^(\d+:)?%s-(\d+:)?%s\.`,
		settings: func(_ context.Context, m manager) (string, error) {
			text, err := safefile.Bytes(m.Path("etc/dnf/dnf.conf"), input.MaxSettings)
			if errors.Is(err, fs.ErrNotExist) {
				return "", nil
			}
			return string(text), err
		},
		parse: parseSteps, advisories: advisories4,
	}
}

var (
	stepLine = lazy.Regexp(`(?m)^---> Package (\S+)\.(\S+) (\S+) will be (.*)$`)
	// tableLine matches the name that starts a row of the table, or a package that the row obsoletes.
	tableLine = lazy.Regexp(`(?m)^ (\S+)|^ +replacing +(\S+)\.(\w+) (\S+)`)
)

// parseSteps reads the solver's steps, which unlike the table of dnf 4 are never wrapped.
func parseSteps(out string, prompted bool) (s simulation, err error) {
	// A plugin may start the solver again, which then prints all steps again.
	steps := stepLine().FindAllStringSubmatch(out[max(0, strings.LastIndex(out, "--> Starting dependency resolution")):], -1)
	if prompted && len(steps) == 0 && strings.Contains(out, "Total ") {
		return s, errors.New("unexpected output of dnf: the transaction has no steps")
	}
	for _, step := range steps {
		switch p := pkg(step[1], step[2], step[3]); step[4] {
		case "installed", "an upgrade", "a downgrade":
			s.install = append(s.install, p)
		case "upgraded", "downgraded":
			s.replace = append(s.replace, p)
		default:
			s.remove = append(s.remove, p)
		}
	}
	var name string
	for _, row := range tableLine().FindAllStringSubmatch(out, -1) {
		if row[1] != "" {
			name = row[1]
		} else {
			s.obsolete(name, pkg(row[2], row[3], row[4]))
		}
	}
	return s, nil
}

var fixLine = lazy.Regexp(`(?m)^(\S+) +(\w+)/Sec\. +(\S+)-([^-\s]+-[^-\s]+)\.(\w+)$`)

func advisories4(ctx context.Context, m manager) (map[string][]fix, error) {
	options := slices.Concat([]string{"--security", "--cacheonly", "--quiet"}, m.dialect().unlocked)
	listing, err := m.dnf(ctx, append([]string{"updateinfo", "list"}, options...)...)
	lines := fixLine().FindAllStringSubmatch(listing, -1)
	if err != nil || len(lines) == 0 {
		return nil, err
	}
	// The descriptions can exceed a Runner's limit. The advisories then have fewer CVEs.
	details, _ := m.dnf(ctx, append([]string{"updateinfo", "info"}, options...)...)
	cves, ratings := map[string][]string{}, map[string]string{}
	var id, field string
	for line := range strings.Lines(details) {
		key, value, _ := strings.Cut(line, ": ")
		if key, value = strings.TrimSpace(key), strings.TrimSpace(value); key != "" {
			field = key
		}
		if field == "Update ID" {
			id = value
		} else if key == "Severity" { // the list has "Unknown" for all but Red Hat's spellings
			ratings[id] = value
		} else if field == "CVEs" && strings.HasPrefix(value, "CVE-") && !slices.Contains(cves[id], value) {
			cves[id] = append(cves[id], value)
		}
	}
	fixes := map[string][]fix{}
	for _, f := range lines {
		fixes[f[3]] = append(fixes[f[3]], fix{packages.Advisory{ID: f[1], Severity: cmp.Or(severityOf(f[2]), severityOf(ratings[f[1]])), CVEs: cves[f[1]]}, pkg(f[3], f[5], f[4])})
	}
	return fixes, nil
}
