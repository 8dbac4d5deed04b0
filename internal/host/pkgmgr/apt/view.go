package apt

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/host/pkgmgr"
)

// apt refuses all work while one package has an unmet dependency, and fails whenever one cannot be
// configured. dpkg only refuses what concerns that package. On such a host, apt therefore gets a
// copy of dpkg's database without the faults of the packages that afloat is not changing.
const (
	viewFile = ".status"                    // in the cache
	viewLink = "var/lib/dpkg/status-afloat" // apt looks for dpkg's locks beside the database
)

// faulty returns the packages that are unfinished, or whose relations do not hold.
func (d database) faulty(x index) []string {
	return d.where(func(id string, s status) bool {
		unmet := func(clause string) bool { return len(x.satisfying(s.control, clause)) == 0 }
		return d.has(id) && (!s.finished() || slices.ContainsFunc(clauses(s.depends), unmet) || len(x.hit(s.control, s.conflicts)) > 0)
	})
}

// hiding returns a manager whose apt sees no faults, except those of the given packages.
func (m manager) hiding(ctx context.Context, host database, except []string) (manager, error) {
	x := host.index()
	hidden := slices.DeleteFunc(host.faulty(x), func(id string) bool { return slices.Contains(except, id) })
	if m.view = len(hidden) > 0; !m.view {
		return m, nil
	}
	out, err := m.Ask(ctx, "dpkg-query", "--status")
	if err != nil {
		return m, fmt.Errorf("read dpkg's database: %w", err)
	}
	stanzas := strings.Split(strings.TrimSpace(out), "\n\n")
	for i, stanza := range stanzas {
		if id := idOf(controlOf(fieldsOf(stanza)).Package); slices.Contains(hidden, id) {
			stanzas[i] = withoutFaults(stanza, host[id], x)
		}
	}
	return m, m.writeCache(viewFile, strings.Join(stanzas, "\n\n")+"\n")
}

func (m manager) writeCache(name, text string) error {
	if err := m.Cache.Put(name, func(f *os.File) error { _, err := f.WriteString(text); return err }); err != nil {
		return fmt.Errorf("write to the package cache: %w", err)
	}
	return nil
}

// withoutFaults returns a package's stanza as if it were configured, with only the relations that hold.
func withoutFaults(stanza string, s status, x index) string {
	var lines []string
	for line := range strings.SplitSeq(stanza, "\n") {
		key, value, _ := strings.Cut(line, ": ")
		kept := clauses(value)
		switch key {
		case "Status":
			if kept = []string{"install ok installed"}; s.held {
				kept = []string{"hold ok installed"}
			}
		case "Depends", "Pre-Depends":
			kept = slices.DeleteFunc(kept, func(clause string) bool { return len(x.satisfying(s.control, clause)) == 0 })
		case "Breaks", "Conflicts":
			kept = slices.DeleteFunc(kept, func(clause string) bool { return len(x.hit(s.control, clause)) > 0 })
		default:
			lines = append(lines, line)
			continue
		}
		if len(kept) > 0 {
			lines = append(lines, key+": "+strings.Join(kept, ", "))
		}
	}
	return strings.Join(lines, "\n")
}

// onlyOwn makes apt configure the packages that it changes, instead of all that are pending.
var onlyOwn = []string{
	"-o", "DPkg::ConfigurePending=false", "-o", "PackageManager::Configure=all", "-o", "DPkg::NoTriggers=false", "-o", "DPkg::selection::remove::approved=false",
}

// viewOptions makes apt read the copy at a path.
func (m manager) viewOptions(path string) []string {
	if !m.view {
		return nil
	}
	return append([]string{"-o", "Dir::State::status=" + path, "-o", "Dir::Cache::pkgcache="}, onlyOwn...)
}

// change runs an apt-get command that installs or removes packages.
func (m manager) change(ctx context.Context, args ...string) (string, error) {
	all, err := m.dpkgSettings(ctx)
	if err != nil {
		return "", err
	}
	if args = slices.Concat(args, m.withoutPreconfiguring(all)); pkgmgr.ScriptPath(ctx) != "" {
		args = append(args, "-o", pathSetting+"="+all.value(pathSetting))
	}
	link := m.Path(viewLink)
	if m.view {
		if _, err := m.Run(ctx, "ln", "-sf", m.Cache.Path(viewFile), link); err != nil {
			return "", fmt.Errorf("create %s: %w", link, err)
		}
		defer func() { _, _ = m.Run(context.WithoutCancel(ctx), "rm", "-f", link) }() // nothing else reads it
	}
	return m.apt(ctx, "apt-get", slices.Concat(args, m.viewOptions(link))...)
}
