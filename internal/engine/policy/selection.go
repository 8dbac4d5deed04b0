package policy

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/syntax"
	"github.com/afloat-project/afloat/internal/model/advisory"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// ParseSeverity returns the severity of an update that a word stands for, or "". It also reads Red Hat's words.
func ParseSeverity(word string) string {
	word = strings.ToLower(word)
	if advisory.Rank(word) > 0 {
		return word
	}
	return map[string]string{"important": "high", "moderate": "medium"}[word]
}

// SeverityHint tells how to select updates by a severity that was written in place of a package.
func SeverityHint(word string) string {
	return `write "target: {packages: security}" and "packages: {minSeverity: ` + ParseSeverity(word) + `}"`
}

func (p *Policy) readMinSeverity(t text) error {
	switch p.Packages.MinSeverity = ParseSeverity(t.s); {
	case t.s == "":
	case p.Packages.MinSeverity == "":
		return t.errorf("minSeverity %q: expected critical, high, medium or low", t.s)
	case p.Target.Name != SecurityUpdates:
		return t.errorf(`minSeverity applies only to "target: {packages: security}"`)
	}
	return nil
}

// refuseUninstallable refuses a target of only severities and malformed advisory IDs, which would never
// match a package. A list with other entries only gets a warning, so that a stored policy keeps updating them.
func (p *Policy) refuseUninstallable(d *document) error {
	items := d.Target[string(Packages)].values()
	installable := func(t text) bool { return ParseSeverity(t.s) == "" && !packages.IsMalformedAdvisoryID(t.s) }
	if p.Target.Action != Packages || slices.ContainsFunc(items, installable) {
		return nil
	}
	for _, item := range items {
		if packages.IsMalformedAdvisoryID(item.s) {
			return item.errorf("packages %q: %v", item.s, packages.ErrAdvisoryID)
		}
	}
	lowest := slices.MinFunc(items, func(a, b text) int {
		return cmp.Compare(advisory.Rank(ParseSeverity(a.s)), advisory.Rank(ParseSeverity(b.s)))
	})
	return lowest.errorf("%s is a severity, not a package: %s", lowest.s, SeverityHint(lowest.s))
}

// Advisories returns the advisories and CVEs in target.packages, in capitals.
func (t Target) Advisories() (ids []string) {
	for _, item := range t.Names() {
		if t.Action == Packages && packages.IsAdvisoryID(item) {
			ids = append(ids, strings.ToUpper(item))
		}
	}
	return ids
}

var advisoryLike = lazy.Regexp(`(?i)^(CVE|DSA|DLA|ELA|USN|LSN|ALAS|(RH|EL|AL|RL|RX)[SBE]A)[-_]?\d{3}`)

// advisoryWarnings names the advisories that are read as package names, and so match nothing.
func (p *Policy) advisoryWarnings() (all []string) {
	for _, name := range p.Target.Names() {
		onlyLooksLikeOne := advisoryLike().MatchString(name) && !packages.IsAdvisoryID(name)
		if p.Target.Action == Packages && (packages.IsMalformedAdvisoryID(name) || onlyLooksLikeOne) {
			all = append(all, fmt.Sprintf("warning: target.packages entry %q is read as the name of a package; security advisories have forms such as DSA-5724-1, RHSA-2024:4312 or CVE-2024-6387", name))
		}
	}
	for _, entry := range p.Packages.Exclude {
		if advisoryLike().MatchString(entry) || packages.IsAdvisoryID(entry) {
			all = append(all, fmt.Sprintf("warning: packages.exclude entry %q excludes nothing: entries are packages, not advisories; name the packages that it updates", entry))
		}
	}
	return all
}

// SingleCVE returns the CVE of a target that is exactly one, in the kernel or in a package. Otherwise it returns "".
func (t Target) SingleCVE() cve.ID {
	if id, err := cve.ParseID(t.Name); err == nil && (t.CVE || t.Action == Packages) {
		return id
	}
	return ""
}

// kernelKeys are the keys that apply to target.cve only if the CVE is in the kernel.
var kernelKeys = []string{"fallback", "fallbackKernel", "debt", "reboot", "boot"}

// ForPackageCVE rewrites a valid policy with target.cve as one that installs the updates for that CVE.
// A rollout stores the result, so its meaning does not change with the server's data.
func ForPackageCVE(source []byte) []byte {
	d, root, err := readDocument(source)
	if err != nil || d.Target["cve"].s == "" {
		return source
	}
	root.Fields = slices.DeleteFunc(root.Fields, func(f syntax.Field) bool { return slices.Contains(kernelKeys, f.Key) })
	for _, f := range root.Fields {
		if target := f.Value; f.Key == "target" {
			target.Fields = slices.DeleteFunc(target.Fields, func(f syntax.Field) bool { return f.Key != "cve" })
			only := &target.Fields[0]
			only.Key, only.Value.Text = string(Packages), strings.ToUpper(strings.TrimSpace(only.Value.Text))
		}
	}
	return root.Format()
}
