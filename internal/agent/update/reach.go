package update

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/restart"
)

// usage is what a service was made of before an update.
type usage struct {
	// Programs are its executables. Only release 0.3.2 sets them.
	Programs []string `json:"programs,omitempty"`
	// Unprivileged is restart.Service.Unprivileged. Only then Owners and Uses are set.
	Unprivileged bool     `json:"unprivileged,omitempty"`
	Owners       []string `json:"owners,omitempty"`
	Uses         []string `json:"uses,omitempty"`
}

func usagesOf(services []restart.Service) map[string]usage {
	all := map[string]usage{}
	for _, s := range services {
		if s.Unprivileged {
			all[s.Unit] = usage{Unprivileged: true, Owners: s.Owners, Uses: s.Uses}
		}
	}
	return all
}

// restarting returns the packages of a transaction whose update restarts a system service, or leaves it with old code.
func restarting(t pkgmgr.Transaction, services []restart.Service) (names []string) {
	for _, c := range t.Changes {
		affects := func(s restart.Service) bool {
			ofUser := strings.Contains(s.Unit, "/")
			return !ofUser && (s.CauseOf([]string{c.Name}) != "" || slices.Contains(s.Scripted(), c.Name))
		}
		if slices.ContainsFunc(services, affects) {
			names = append(names, c.Name)
		}
	}
	return names
}

// Dependencies is an Origins that also finds what a service needs without mapping it.
type Dependencies interface {
	// Needs returns the packages of all that a service's unit and start scripts name. It adds the plugins of the
	// packages in own, and all that any of these or of used depends on.
	Needs(ctx context.Context, service string, own, used []string) ([]string, error)
}

// Unrelated returns the packages of some updates that none of some services uses. It returns none if only root can
// take one of the services down, or if what it uses is unknown.
func (u *Updater) Unrelated(ctx context.Context, sets []converge.InstalledSet, services ...string) []string {
	ctx, cancel := context.WithTimeout(ctx, faultLimit)
	defer cancel()
	dependencies, able := u.Origins.(Dependencies)
	if !able || len(services) == 0 {
		return nil
	}
	var transactions []stored
	unrelated := map[string]bool{}
	for _, set := range sets {
		t, err := u.store.get(set.Tx)
		if err != nil {
			return nil
		}
		transactions = append(transactions, t)
		for _, c := range t.Changes {
			unrelated[c.Name] = true
		}
	}
	for _, service := range services {
		used, known := usedBy(ctx, dependencies, service, transactions)
		if !known {
			return nil
		}
		maps.DeleteFunc(unrelated, func(name string, _ bool) bool { return used(name) })
	}
	return slices.Sorted(maps.Keys(unrelated))
}

// interpreterPackage matches the packages of the interpreters that a start script may run.
var interpreterPackage = lazy.Regexp(`^(?:(python[0-9.]*(?:-minimal)?)|(perl(?:-base|-interpreter)?)|(ruby[0-9.]*)|(nodejs)|(php[0-9.]*-(?:cli|fpm|cgi)))$`)

// usedBy returns whether a service uses a package, by what it ran before each of some transactions.
func usedBy(ctx context.Context, dependencies Dependencies, service string, transactions []stored) (used func(name string) bool, known bool) {
	var own, mapped, shared []string
	var languages []restart.Language
	for _, t := range transactions {
		before := t.Usages[service]
		if !before.Unprivileged {
			return nil, false
		}
		own, mapped, shared = append(own, before.Owners...), append(mapped, before.Uses...), append(shared, t.Restarting...)
		languages = append(languages, t.Languages[service])
	}
	needed, err := dependencies.Needs(ctx, service, own, mapped)
	if err != nil {
		return nil, false
	}
	const php restart.Language = "php" // it needs no restart for a module, but a module can break it
	for _, name := range needed {
		if groups := interpreterPackage().FindStringSubmatch(name); groups != nil {
			languages = append(languages, []restart.Language{restart.Python, restart.Perl, restart.Ruby, restart.Node, php}[slices.Index(groups[1:], name)])
		}
	}
	return func(name string) bool {
		language := restart.LanguageOf(name)
		if strings.HasPrefix(name, "php") {
			language = php
		}
		isModule := language != "" && slices.Contains(languages, language)
		return isModule || slices.Contains(needed, name) || slices.Contains(shared, name)
	}, true
}
