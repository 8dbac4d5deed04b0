package policy

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/syntax"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/pattern"
	"github.com/afloat-project/afloat/internal/model/restart"
)

// The values of target.packages that are not package names.
const (
	SecurityUpdates = "security"
	AllUpdates      = "all"
)

// PackageOptions say which updates a rollout leaves out, and what follows the installation.
type PackageOptions struct {
	Exclude []string // names, with the wildcards * and ?
	MinAge  time.Duration
	// MinSeverity leaves out the security updates that are rated below it, or is "".
	MinSeverity string
	// Origins are the third parties whose updates "security" includes.
	Origins   []string
	Exploited OnExploited
	// From names the policy or rollout whose proven versions are the only ones to install, or is "".
	From string
	// ProvenFor is how long the hosts of From must have run a version.
	ProvenFor time.Duration
	Then      packages.Then
}

// Given reports whether the policy has package options. With target.cve, that takes a key below packages.
func (o *PackageOptions) Given() bool { return o.Then != "" }

// Excludes reports whether a package name matches an entry of Exclude.
func (o *PackageOptions) Excludes(name string) bool {
	return slices.ContainsFunc(o.Exclude, func(entry string) bool { return pattern.Match(entry, name) })
}

// AwaitsProof reports whether a run that is scheduled for one time waits for versions that are proven
// at a later one. Staging takes hours, so a run two days after it would always miss "provenFor: 2d".
// The wait is at most a day, and a seventh of the time until the next run. Both are wall times.
func (p *Policy) AwaitsProof(scheduled, proven time.Time) bool {
	if scheduled.IsZero() || p.Packages.ProvenFor == 0 || !p.Schedule.Open(proven) {
		return false
	}
	return proven.Sub(scheduled) <= min(24*time.Hour, p.Schedule.Next(scheduled).Sub(scheduled)/7)
}

// WithoutFrom returns a valid policy's text without packages.from and packages.provenFor.
func WithoutFrom(source []byte) []byte {
	d, root, err := readDocument(source)
	if err != nil || d.Packages.From.s == "" {
		return source
	}
	at := slices.IndexFunc(root.Fields, func(f syntax.Field) bool { return f.Key == "packages" })
	if at < 0 {
		return source
	}
	options := root.Fields[at].Value
	options.Fields = slices.DeleteFunc(options.Fields, func(f syntax.Field) bool { return f.Key == "from" || f.Key == "provenFor" })
	if len(options.Fields) == 0 {
		root.Fields = slices.Delete(root.Fields, at, at+1)
	}
	return root.Format()
}

type rawPackages struct {
	Exclude     []text `yaml:"exclude" doc:"list of packages to leave out, with the wildcards '*' and '?'. On each host that has one, the packages built from the same source are left out with it, and their services are not restarted"`
	MinAge      text   `yaml:"minAge" doc:"leave out versions younger than this, such as '2d'. The age counts from when afloat first saw the version, or from its DSA or USN in imported OSV data. A package that keeps getting new versions waits at most twice this long. Default: '0s'"`
	MinSeverity text   `yaml:"minSeverity" doc:"with 'security': leave out updates whose fixes are all [rated](../how-to/select-updates.md) below 'critical', 'high', 'medium' or 'low'. Unrated updates are installed"`
	Origins     []text `yaml:"origins" doc:"with 'security': also install all updates from these [third parties](../how-to/select-updates.md#from-third-parties), by the origin or the host name of their archive, with the wildcards '*' and '?'"`
	Exploited   text   `yaml:"exploited" doc:"when the fix of a [known-exploited CVE](../how-to/select-updates.md#known-exploited-cves) is installed: 'scheduled' (default) with the other updates, or 'now', without 'minAge' and outside the schedule. 'only' installs nothing else, also without 'minAge'"`
	From        text   `yaml:"from" doc:"another policy, such as 'staging', or a rollout, such as 'r7'. Install only the versions that it has [proven](../how-to/promote-from-staging.md), never a newer one in their place"`
	ProvenFor   text   `yaml:"provenFor" doc:"with 'from': how long its hosts must have run a version without a revert, such as '2d'. It counts from the end of the rollout's last wave. Default: '0s'"`
	Then        text   `yaml:"then" doc:"what follows the installation: 'restart' (default) restarts the services that run replaced code, 'restart-or-reboot' reboots if that is not enough, 'reboot' always reboots, and 'nothing' does neither"`
}

func (p *Policy) readPackages(d *document) (err error) {
	r, o := &d.Packages, &p.Packages
	if p.Target.Action != Packages {
		switch at := cmp.Or(slices.Concat([]text{r.MinAge, r.MinSeverity, r.Exploited, r.From, r.ProvenFor, r.Then}, r.Exclude, r.Origins)...); {
		case at.s == "":
			return nil
		case !p.Target.CVE:
			return at.errorf("packages applies only to target.packages and target.cve")
		}
	}
	if len(r.Exclude) > maxItems {
		return r.Exclude[maxItems].errorf("packages.exclude has too many entries (limit: %d)", maxItems)
	}
	for _, t := range r.Exclude {
		if restart.CheckPackage(t.s) != nil {
			return t.malformed("exclude %q: expected a package name or a pattern such as postgresql*%s", t.s, cmp.Or(pattern.Hint(t.s), listHint(t.s)))
		}
		o.Exclude = append(o.Exclude, t.s)
	}
	if o.From = r.From.s; o.From != "" && (!namePattern().MatchString(o.From) || o.From == d.Name.s) {
		return r.From.errorf("from %q: expected the name of another policy, or the ID of a rollout", o.From)
	}
	if r.ProvenFor.s != "" && o.From == "" {
		return r.ProvenFor.errorf("provenFor needs packages.from, the policy or rollout that proves versions")
	}
	if o.ProvenFor, err = r.ProvenFor.duration(0); err != nil {
		return err
	}
	if o.MinAge, err = r.MinAge.duration(0); err != nil {
		return err
	}
	if o.Exploited, err = oneOf(r.Exploited, "", ExploitedScheduled, ExploitedNow, ExploitedOnly); err != nil {
		return err
	}
	o.Then, err = oneOf(r.Then, packages.ThenRestart, packages.ThenRestart, packages.ThenRestartOrReboot, packages.ThenReboot, packages.ThenNothing)
	return cmp.Or(err, p.readMinSeverity(r.MinSeverity), p.readOrigins(r.Origins), o.checkWanted(d.Target[string(Packages)].values()))
}

// checkWanted refuses a list of packages that contradicts itself or the exclusions.
func (o *PackageOptions) checkWanted(items []text) error {
	seen := map[string]string{}
	for _, item := range items {
		name, _, _ := strings.Cut(item.s, "=")
		switch keyword := name == SecurityUpdates || name == AllUpdates; {
		case keyword && (len(items) > 1 || name != item.s):
			return item.errorf("packages: %s cannot be combined with package names or a version", name)
		case !keyword && name != "" && !packages.IsAdvisoryID(name) && o.Excludes(name):
			return item.errorf("package %s is both in target.packages and in packages.exclude", name)
		case seen[name] != "" && seen[name] != item.s:
			return item.errorf("package %s is listed twice with different versions", name)
		}
		seen[name] = item.s
	}
	return nil
}
