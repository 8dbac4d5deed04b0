package pkgdb

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/afloat-project/afloat/internal/model/changes"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// Versions returns the binary packages whose files are on the host, including unconfigured ones.
func (d Database) Versions(ctx context.Context) (all []changes.Package, err error) {
	var text string
	switch d.Format {
	case packages.Deb:
		text, err = d.Ask(ctx, "dpkg-query", "--show", "--showformat", `${Package}\t${Architecture}\t${Version}\t${source:Package}\t${db:Status-Status}\n`)
	case packages.RPM:
		text, err = d.Ask(ctx, "rpm", "--query", "--all", "--nosignature", "--nodigest", "--queryformat", `%{NAME}\t%{ARCH}\t%{EPOCHNUM}:%{VERSION}-%{RELEASE}\t%{SOURCERPM}\tinstalled\n`)
	}
	if err != nil {
		return nil, fmt.Errorf("list installed packages: %w", err)
	}
	for line := range strings.Lines(text) {
		f := strings.Split(strings.TrimSpace(line), "\t")
		if len(f) != 5 || f[4] == "not-installed" || f[4] == "config-files" || f[0] == "gpg-pubkey" {
			continue
		}
		p := changes.Package{Name: f[0], Arch: f[1], Version: strings.TrimPrefix(f[2], "0:"), Source: f[3]}
		if d.Format == packages.RPM { // NAME-VERSION-RELEASE.src.rpm
			parts := strings.Split(p.Source, "-")
			p.Source = strings.Join(parts[:max(0, len(parts)-2)], "-")
		}
		if p.Source == p.Name {
			p.Source = ""
		}
		all = append(all, p)
	}
	if len(all) == 0 { // rpm succeeds although it cannot open its database
		return nil, errors.New("list installed packages: the package database is empty")
	}
	return all, nil
}
