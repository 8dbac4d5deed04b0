package democmd

import (
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/nats-io/nkeys"

	"github.com/afloat-project/afloat/internal/base/version"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/sim"
)

// role is a group of hosts that run one service. Its hosts are named web-1, web-2 and so on.
type role struct {
	name, env string
	hosts     int
	distro    *distro
	modules   []string // loaded, sorted
	boot      string   // how long a boot takes
}

var zones = []string{"eu-1a", "eu-1b", "eu-1c"}

// host is what the demo knows about a simulated host.
type host struct {
	id     fleet.HostID
	name   string
	role   *role
	orders sim.Orders
	check  uint64 // the last self-check that the server asked for
	// boot is the ID of the current boot, and bootedLibc the version of the C library at its start.
	boot, bootedLibc string
}

// enroll joins every host with a token of its role and zone, and boots it.
func (d *driver) enroll(ctx context.Context) error {
	for i := range d.story.roles {
		r := &d.story.roles[i]
		for z, zone := range zones {
			labels := fleet.Labels{"env": r.env, "service": r.name, "zone": zone}
			token, _, err := d.server.NewToken(ctx, admin, enrol.TokenOptions{TTL: 24 * time.Hour, Uses: r.hosts, Mode: fleet.ModeAct, Labels: labels})
			for n := z + 1; n <= r.hosts && err == nil; n += len(zones) {
				err = d.join(ctx, token, host{name: fmt.Sprintf("%s-%d", r.name, n), role: r})
			}
			if err != nil {
				return err
			}
		}
	}
	var groups []sim.Group
	var ids []fleet.HostID
	for _, h := range d.hosts {
		ids = append(ids, h.id)
		groups = append(groups, sim.Group{Hosts: 1, Labels: map[string]string{"name": h.name, "service": h.role.name}, Kernel: h.role.distro.kernels[0].Release,
			Times: sim.Times{Drain: "10s", Boot: h.role.boot, Act: "10s", Verify: "8s", Spread: "25%"}})
	}
	d.agents = sim.NewAgents(sim.Fleet{Groups: groups}, ids, d.clock.now())
	for i, h := range d.hosts {
		d.agents.UseRepository(i, h.name, d.archive.repository(h.role.distro))
	}
	return d.step(ctx, func() {})
}

func (d *driver) join(ctx context.Context, token wire.Token, h host) error {
	pair, err := nkeys.CreateUser()
	if err != nil {
		return err
	}
	req := wire.JoinRequest{Version: wire.Version, TokenID: token.ID, Secret: token.Secret, Name: h.name}
	if req.NKey, err = pair.PublicKey(); err != nil {
		return err
	}
	if req.Sig, err = pair.Sign(wire.JoinBytes(token.ID, token.Secret, req.NKey)); err != nil {
		return err
	}
	reply, err := d.server.Join(ctx, req, &net.TCPAddr{IP: net.IPv4(192, 0, 2, byte(len(d.hosts)+1))}) // an address for documentation
	h.id = reply.Host
	d.hosts = append(d.hosts, h)
	return err
}

func (d *driver) hostNamed(name string) int {
	return slices.IndexFunc(d.hosts, func(h host) bool { return h.name == name })
}

// describe adds to a report what the simulator does not model: names, distributions and their packages.
func (d *driver) describe(i int, r *wire.Report) {
	h := &d.hosts[i]
	os := h.role.distro
	r.Name, r.Labels, r.Agent, r.Protocol, r.Facts = h.name, nil, version.Release, wire.Protocol, os.facts
	if at := slices.IndexFunc(os.kernels, func(k kernel.ID) bool { return k.Release == r.Kernel.Release }); at >= 0 {
		r.Kernel = os.kernels[at]
	}
	r.Modules = wire.Modules{Digest: wire.DigestModules(h.role.modules), Loaded: h.role.modules, Namespaces: wire.NamespacesOn, Blocked: r.Shield.Effective()}
	if libc := d.agents.Updated(i, os.libc()); r.Boot != h.boot {
		h.boot, h.bootedLibc = r.Boot, libc
	} else if libc != h.bootedLibc {
		r.Pending.Reboot = []string{os.libc()}
	}
	d.addInstalled(i, &r.Updates)
	r.SelfCheck = &wire.SelfCheck{Seq: h.check}
	if h.check > 0 {
		r.SelfCheck.Results = []wire.CheckResult{{Name: wire.CheckPackages, Status: wire.CheckOK, Detail: "simulated"}}
	}
}
