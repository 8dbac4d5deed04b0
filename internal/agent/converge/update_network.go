package converge

import (
	"slices"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// An undo does not bring back a route or a firewall, so no search can find the update that has taken one
// away. Trying that update again may cut the host off, but the others must not all wait for an operator.

// networkPackages matches the packages that set up networks without a service that keeps running.
var networkPackages = lazy.Regexp(`^(ifupdown|network|NetworkManager|netplan|systemd|udev|nftables|ip6?tables|netfilter|firewalld|ufw|shorewall|` +
	`iproute|openvswitch|wireguard|isc-dhcp|dhcp|procps|cloud-init|initscripts)`)

// reachingNetwork returns the units that may have changed the network: kernels, those packages, and the owners
// of restarted services other than data stores.
func (p *Plan) reachingNetwork(f Fault) Units {
	named := p.where(func(u PlanUnit) bool {
		return slices.ContainsFunc(u.Packages, func(p packages.Package) bool { return networkPackages().MatchString(p.Name) })
	})
	return named.plus(p.kernel()).plus(p.containing(f.Owners).minus(p.dataStores()))
}

// splitByReach divides a verdict on several units after a loss of the network.
func (s Search) splitByReach(v Verdict) []Verdict {
	if v.Evidence.Symptom.Code != verdict.NetworkLost || len(v.Units) < 2 {
		return []Verdict{v}
	}
	others := v
	others.Units, others.Evidence.Unlikely = v.Units.minus(s.Networked), true
	v.Units = v.Units.among(s.Networked)
	return []Verdict{v, others}
}
