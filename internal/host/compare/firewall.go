package compare

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
)

// firewallLimit is the time for listing the firewall. That takes seconds on a large Kubernetes node.
const firewallLimit = time.Minute

var (
	// passingName matches what fail2ban, container runtimes and the like add and remove as they go.
	passingName = lazy.Regexp(`(?i)f2b|fail2ban|sshguard|crowdsec|\bcni|kube|\bcali|cilium|netavark|libvirt|\bveth|\bvnet|\btap[0-9]|io\.systemd|[0-9a-f]{12}`)
	// dockerRule matches what Docker puts into the table raw for each container.
	dockerRule = lazy.Regexp(`docker|\b127\.[0-9.]+`)
	// family matches the digits that name an address family. Any other digit in a name is taken for an ID.
	family = lazy.Regexp(`(?i)(ipv?|ufw|fw|v)[46]|nat64`)
)

func isPassing(name string) bool {
	return passingName().MatchString(name) || strings.ContainsAny(family().ReplaceAllString(name, ""), "0123456789")
}

// program returns the path of the first of some programs that the host has, or "".
func (h *Host) program(names ...string) string {
	for _, name := range names {
		for _, dir := range []string{"/usr/sbin", "/sbin"} {
			if h.has(filepath.Join(dir, name)) {
				return filepath.Join(dir, name)
			}
		}
	}
	return ""
}

// wouldLoadTables reports whether a query would load nf_tables. Without that module there are no rules.
func (h *Host) wouldLoadTables() bool {
	release, _ := safefile.ReadFile(filepath.Join(h.Root, "proc/sys/kernel/osrelease"))
	modules, _ := filepath.Glob(filepath.Join(h.Root, "lib/modules", strings.TrimSpace(string(release)), "kernel/net/netfilter/nf_tables.ko*"))
	return len(modules) > 0 && !h.has("sys/module/nf_tables")
}

// listing is a command that prints a firewall. family is "" for nft, which prints all.
type listing struct {
	family string
	argv   []string
}

// listings returns the commands that print the firewalls in use.
func (h *Host) listings() (all []listing) {
	nft := h.program("nft")
	if nft != "" && !h.wouldLoadTables() {
		all = append(all, listing{"", []string{nft, "--stateless", "--terse", "list", "ruleset"}})
	}
	for _, family := range []string{"ip", "ip6"} {
		if save := h.program(family + "tables-nft-save"); save != "" && nft == "" && !h.wouldLoadTables() {
			all = append(all, listing{family, []string{save}})
		}
		legacy, _ := safefile.ReadFile(filepath.Join(h.Root, "proc/net", family+"_tables_names")) // absent unless they are in use
		if save := h.program(family+"tables-legacy-save", family+"tables-save"); save != "" && len(legacy) > 0 {
			all = append(all, listing{family, []string{save}})
		}
	}
	return all
}

// chains returns the base chains that have rules, and those that drop by default.
func (h *Host) chains(ctx context.Context) (all []Entry, err error) {
	ctx, cancel := context.WithTimeout(ctx, firewallLimit)
	defer cancel()
	for _, l := range h.listings() {
		text, err := h.Run(ctx, l.argv[0], l.argv[1:]...)
		if err != nil {
			return nil, fmt.Errorf("list the firewall: %w", err)
		}
		found := parseNft(text)
		if l.family != "" {
			found = parseIptables(l.family, text)
		}
		for _, c := range found {
			all = append(all, c.entries()...)
		}
	}
	return all, nil
}

// chain is a base chain: one that the kernel calls. All other rules are reached through those.
type chain struct {
	family, table, name string
	drops, hasRules     bool
}

func (c *chain) add(rule string) {
	ofContainer := c.table == "raw" && dockerRule().MatchString(rule)
	c.hasRules = c.hasRules || !ofContainer && !passingName().MatchString(rule)
}

func (c *chain) entries() (all []Entry) {
	if isPassing(c.table) || isPassing(c.name) {
		return nil
	}
	name := "chain:" + c.family + "/" + c.table + "/" + c.name
	if c.hasRules {
		all = append(all, Entry{Kind: Chain, Name: name})
	}
	if c.drops {
		all = append(all, Entry{Kind: Chain, Name: name + ",policy=drop"})
	}
	return all
}

// parseNft reads the output of "nft list ruleset", in which the indentation shows the nesting.
func parseNft(text string) (base []*chain) {
	var table chain
	var current *chain
	for line := range strings.Lines(text) {
		switch f := strings.Fields(line); {
		case len(f) == 0:
		case strings.HasPrefix(line, "table ") && len(f) > 2:
			table, current = chain{family: f[1], table: f[2]}, nil
		case strings.HasPrefix(line, "\tchain ") && len(f) > 1:
			current = &chain{family: table.family, table: table.table, name: f[1]}
		case !strings.HasPrefix(line, "\t\t"):
			current = nil
		case current == nil, f[0] == "comment":
		case f[0] == "type" && slices.Contains(f, "hook"):
			current.drops, base = strings.Contains(line, "policy drop"), append(base, current)
		default:
			current.add(line)
		}
	}
	return base
}

// parseIptables reads the output of iptables-save.
func parseIptables(family, text string) (base []*chain) {
	table := ""
	for line := range strings.Lines(text) {
		switch f := strings.Fields(line); {
		case len(f) == 1 && strings.HasPrefix(line, "*"):
			table = f[0][1:]
		case len(f) > 1 && strings.HasPrefix(line, ":") && f[1] != "-":
			base = append(base, &chain{family: family, table: table, name: f[0][1:], drops: f[1] == "DROP"})
		case len(f) > 1 && f[0] == "-A":
			if i := slices.IndexFunc(base, func(c *chain) bool { return c.table == table && c.name == f[1] }); i >= 0 {
				base[i].add(line)
			}
		}
	}
	return base
}
