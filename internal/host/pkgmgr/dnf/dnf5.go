package dnf

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/model/packages"
)

func dnf5() dialect {
	return dialect{
		strict:   []string{"--setopt=skip_broken=False", "--setopt=skip_unavailable=False"},
		unlocked: []string{"--setopt=disable_excludes=*"},
		// --downloadonly would stop before the signatures are checked.
		fetch: []string{"--setopt=tsflags=test", "--setopt=keepcache=True"}, destination: "--setopt=destdir=",
		dependency: "dependency",
		log:        "/var/log/dnf5.log",
		// dnf 5 applies the other kinds of entry, such as ranges, to local files by itself.
		lockFile: "etc/dnf/versionlock.toml", lockEntry: `(?m)^name *= *"%s"[^[]*\[\[packages\.conditions\]\][^[]*^comparator *= *"="`,
		lockedVersion: `(?m)^name *= *"%s"[^[]*(\[\[packages\.conditions\]\][^[]*)+^value *= *"(\d+:)?%s"`,
		settings: func(ctx context.Context, m manager) (string, error) {
			return Run(ctx, m.Options, "--dump-main-config")
		},
		parse: parseTable, advisories: advisories5,
	}
}

var (
	// tableRow has the name, the architecture and the version. Without a terminal, dnf 5 neither wraps nor truncates them.
	tableRow   = lazy.Regexp(`^ (  replacing )?(\S+) +(\S+) +(\S+-\S+) `)
	summaryRow = lazy.Regexp(`(?m)^ (?:Installing|Upgrading|Downgrading|Removing|Replacing): +(\d+) package`)
)

// parseTable reads the transaction table, and checks it against the summary below it.
func parseTable(out string, prompted bool) (s simulation, err error) {
	table, summary, complete := strings.Cut(out, "Transaction Summary:")
	var action, name string
	var replaced []packages.Package
	replaces := map[string][]packages.Package{}
	for line := range strings.Lines(table) {
		row := tableRow().FindStringSubmatch(line)
		if row == nil {
			if !strings.HasPrefix(line, " ") { // a heading, such as "Installing dependencies:"
				action, _, _ = strings.Cut(strings.TrimRight(line, ":\n "), " ")
			}
			continue
		}
		p := pkg(row[2], row[3], row[4])
		if row[1] == "" {
			name = p.Name
		} else {
			replaces[name] = append(replaces[name], p)
		}
		switch {
		case row[1] != "" && !slices.Contains(replaced, p):
			replaced = append(replaced, p)
		case row[1] != "": // several packages replace it
		case action == "Installing", action == "Upgrading", action == "Downgrading":
			s.install = append(s.install, p)
		case action == "Removing":
			s.remove = append(s.remove, p)
		}
	}
	for _, old := range replaced {
		if slices.ContainsFunc(s.install, func(p packages.Package) bool { return alike(p, old) }) {
			s.replace = append(s.replace, old)
		} else { // obsoleted
			s.remove = append(s.remove, old)
		}
	}
	for name, all := range replaces {
		for _, old := range all {
			s.obsolete(name, old)
		}
	}
	listed, total := len(s.install)+len(s.replace)+len(s.remove), 0
	for _, row := range summaryRow().FindAllStringSubmatch(summary, -1) {
		n, _ := strconv.Atoi(row[1]) // an absurd number fails the comparison
		total += n
	}
	if listed != total || prompted && !complete {
		return simulation{}, fmt.Errorf("unexpected output of dnf: its table has %d packages, and its summary %d", listed, total)
	}
	return s, nil
}

// advisoryRow is one package of an advisory. The last two fields replace the first two with --with-cve.
type advisoryRow struct {
	NEVRA      string `json:"nevra"`
	Name       string `json:"name"`
	Severity   string `json:"severity"`
	Advisory   string `json:"advisory_name"`
	References []struct {
		ID string `json:"reference_id"`
	} `json:"references"`
}

func listAdvisories(ctx context.Context, m manager, options ...string) (rows []advisoryRow, err error) {
	out, err := m.dnf(ctx, slices.Concat([]string{"advisory", "list", "--security", "--json", "--cacheonly", "--quiet"}, options, m.dialect().unlocked)...)
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal([]byte(out), &rows); err != nil {
		return nil, fmt.Errorf("unexpected output of dnf advisory list: %w", err)
	}
	return rows, nil
}

var nevraParts = lazy.Regexp(`^(\S+)-([^-\s]+-[^-\s]+)\.(\w+)$`)

func advisories5(ctx context.Context, m manager) (map[string][]fix, error) {
	rows, err := listAdvisories(ctx, m)
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	// This list lacks the severities. It can exceed a Runner's limit, and the advisories then have no CVEs.
	details, _ := listAdvisories(ctx, m, "--with-cve")
	cves := map[string][]string{}
	for _, row := range details {
		for _, r := range row.References {
			if strings.HasPrefix(r.ID, "CVE-") && !slices.Contains(cves[row.Advisory], r.ID) {
				cves[row.Advisory] = append(cves[row.Advisory], r.ID)
			}
		}
	}
	fixes := map[string][]fix{}
	for _, row := range rows {
		f := nevraParts().FindStringSubmatch(row.NEVRA)
		if f == nil {
			return nil, fmt.Errorf("unexpected output of dnf advisory list: invalid package %.100q", row.NEVRA)
		}
		fixes[f[1]] = append(fixes[f[1]], fix{packages.Advisory{ID: row.Name, Severity: severityOf(row.Severity), CVEs: cves[row.Name]}, pkg(f[1], f[3], f[2])})
	}
	return fixes, nil
}
