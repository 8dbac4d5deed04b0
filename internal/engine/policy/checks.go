package policy

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/model/wire"
)

type rawCheck struct {
	HTTP text `yaml:"http" doc:"URL on the host that must answer a GET with a 2xx status, such as 'http://localhost:8080/healthz'. Redirects are not followed"`
	TCP  text `yaml:"tcp" doc:"address on the host that must accept a connection, such as 'localhost:5432'"`
	Unit text `yaml:"unit" doc:"systemd unit that must be active, such as 'shop.service'"`
}

func (p *Policy) readChecks(d *document) error {
	for i, r := range d.Checks {
		given := slices.DeleteFunc([]text{r.HTTP, r.TCP, r.Unit}, func(t text) bool { return t.s == "" })
		switch {
		case len(given) == 0:
			return text{}.errorf("entry %d of checks is empty: give one of http, tcp or unit", i+1)
		case len(given) > 1:
			return given[1].errorf("a check takes only one of http, tcp or unit: give each its own entry in the list")
		case i == wire.MaxHealthChecks:
			return given[0].errorf("checks has too many entries (limit: %d)", wire.MaxHealthChecks)
		case p.Target.Replaces():
			return given[0].errorf("checks do not apply to target.replace, because the new machine gets traffic before its agent takes orders: use shift, which compares its error rate with the old machine's")
		}
		c := r.check()
		host, err := c.Host()
		if err != nil {
			return given[0].errorf("%s check %.80q: %v", c.Kind, c.Target, err)
		}
		if addr, err := netip.ParseAddr(host); err == nil && !addr.IsLoopback() && !addr.IsGlobalUnicast() && !given[0].stored {
			return given[0].errorf("%s check %.80q would fail on every host, because agents do not connect to %s: use localhost", c.Kind, c.Target, host)
		}
		p.Checks = append(p.Checks, c)
	}
	return nil
}

func (r rawCheck) check() wire.HealthCheck {
	c := wire.HealthCheck{Kind: wire.UnitCheck, Target: cmp.Or(r.HTTP.s, r.TCP.s, r.Unit.s)}
	if r.HTTP.s != "" {
		c.Kind = wire.HTTPCheck
	} else if r.TCP.s != "" {
		c.Kind = wire.TCPCheck
	}
	return c
}

// ChecksKey identifies the policy's checks across its runs. It changes when they are edited.
func (p *Policy) ChecksKey() string { return p.Name + "/" + p.Checks.Key() }

// checkWarnings names the checks that probably fail on a healthy host. Only each host can tell.
func (p *Policy) checkWarnings() (all []string) {
	for _, c := range p.Checks {
		if text := c.Warning(); text != "" {
			all = append(all, "warning: "+text)
		}
		host, _ := c.Host() // readChecks has validated it
		if addr, _ := netip.ParseAddr(host); host != "" && !strings.EqualFold(host, "localhost") && !addr.IsLoopback() {
			all = append(all, fmt.Sprintf("warning: the check %q fails on each host that does not have the address of %s itself; localhost works on all hosts", c, host))
		}
	}
	return all
}
