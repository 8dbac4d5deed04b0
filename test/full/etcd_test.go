package full

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/lab"
)

// etcdPolicy is the policy of the cluster's team. It installs nothing here, because the hosts have no archive.
const etcdPolicy = `name: etcd
target: {packages: security}
select: service=etcd
schedule: Tue 09:00
unavailable: quorum
`

// fleetRestart knows nothing about the cluster.
const fleetRestart = `name: %s
target: {restart: etcd.service}
waves: [{size: 100%%, soak: 1s}]
unavailable: 2
`

// slowStart makes a restart outlast a client's timeout, as it does with a large database.
const slowStart = `mkdir -p /etc/systemd/system/etcd.service.d
printf '[Service]\nExecStartPre=/bin/sleep 10\n' >/etc/systemd/system/etcd.service.d/slow.conf
systemctl daemon-reload`

// TestEtcd restarts etcd across a fleet while the member h3 is stopped. h4 has an etcd of its own, and no quorum.
// The hosts lack the example hooks, which would protect the cluster by themselves.
func TestEtcd(t *testing.T) {
	f := containers(t, 4, slices.Concat(packagesFlags, []string{"--agent-flag=--settle-for=1s", "--install=etcd-server,etcd-client", "--open=2379,2380",
		"--label=h1:service=etcd", "--label=h2:service=etcd", "--label=h3:service=etcd", "--label=h3:stopped=yes"})...)
	members, stopped := f.Hosts()[:3], f.Hosts()[2]
	f.formEtcd(members)
	f.everywhere(slowStart)
	f.everywhere(emptyKernelLog)
	f.script(f.Hosts()[3], "systemctl start etcd")
	f.script(stopped, "systemctl stop etcd; mkdir -p /etc/afloat/checks.d")
	f.afloat("host", "mode", "observe", "--select=stopped") // it would refuse the restart, which holds the rollout

	f.part("policy-check", func(f *fleet) {
		f.afloat("apply", f.policyFile(etcdPolicy+"checks: [{tcp: 'localhost:2379'}]\n"))
		f.keepsQuorum("policy-check", "h3 (its health checks fail)")
	})
	f.part("host-check", func(f *fleet) {
		f.script(stopped, `printf '#!/bin/sh\nexec etcdctl endpoint health\n' >/etc/afloat/checks.d/etcd; chmod 755 /etc/afloat/checks.d/etcd`)
		f.afloat("apply", f.policyFile(etcdPolicy))
		f.script(stopped, "systemctl restart afloat-agent") // it forgets the last result
		f.keepsQuorum("host-check", "h3 (its health checks fail)")
	})
	f.part("control-etcd-down", func(f *fleet) { f.losesQuorum("control-etcd-down") })
	f.part("host-off", func(f *fleet) {
		f.afloat("lab", "fault", stopped.Name, "power-off")
		f.afloat("apply", f.policyFile(etcdPolicy))
		f.until(5*time.Minute, "the host is offline", "host", "explain", stopped.Name)
		f.keepsQuorum("host-off", "h3 (offline)")
	})
	f.part("control-host-off", func(f *fleet) { f.losesQuorum("control-host-off") })
}

func (f *fleet) keepsQuorum(name, cause string) {
	survivors, other := f.Hosts()[:2], f.Hosts()[3:]
	before, otherBefore := f.etcdRuns(survivors), f.etcdRuns(other)
	failed := f.writeDuring(name, func() {
		f.afloat("apply", f.policyFile(fmt.Sprintf(fleetRestart, name)))
		f.awaitRestart(other, otherBefore)
		for _, h := range survivors {
			if said := f.until(3*time.Minute, cause, "host", "explain", h.Name); !strings.Contains(said, "of policy etcd") {
				f.Errorf("the limit's policy is not named:\n%s", said)
			}
		}
	})
	if after := f.etcdRuns(survivors); failed > 0 || !slices.Equal(before, after) {
		f.Errorf("%d writes failed, and the survivors' invocations went from %v to %v", failed, before, after)
	}
	f.afloat("policy", "stop", name, "--reason", "tested")
	f.plans(fmt.Sprintf(fleetRestart, "next"), 3, "2 hosts can never start: budget unavailable of policy etcd")
}

func (f *fleet) losesQuorum(name string) {
	f.afloat("policy", "delete", "etcd")
	running := slices.Concat(f.Hosts()[:2], f.Hosts()[3:])
	before := f.etcdRuns(running)
	failed := f.writeDuring(name, func() {
		f.afloat("apply", f.policyFile(fmt.Sprintf(fleetRestart, name)))
		f.awaitRestart(running, before)
	})
	if failed == 0 {
		f.Error("no write failed without the stored quorum")
	}
	f.afloat("policy", "stop", name, "--reason", "tested")
}

// etcdRuns returns an ID for each host that changes when its etcd restarts.
func (f *fleet) etcdRuns(hosts []*lab.Host) (ids []string) {
	for _, h := range hosts {
		ids = append(ids, f.script(h, "systemctl show --property=InvocationID --value etcd"))
	}
	return ids
}

func (f *fleet) awaitRestart(hosts []*lab.Host, before []string) {
	for i, h := range hosts {
		if !polltest.Within(3*time.Minute, time.Second, func() bool { return f.etcdRuns(hosts[i : i+1])[0] != before[i] }) {
			f.Fatalf("%s has not restarted etcd:\n%s", h.Name, f.afloat("host", "explain", h.Name))
		}
		f.until(3*time.Minute, "phase applied", "host", "explain", h.Name)
	}
}

// writeDuring writes to the two running members while do runs, and returns how many writes failed.
func (f *fleet) writeDuring(name string, do func()) (failed int) {
	tried, endpoints := 0, strings.Join(f.endpoints(2379)[:2], ",")
	put := func(n int) *exec.Cmd {
		tried = n
		return exec.Command("etcdctl", "--command-timeout=5s", "--endpoints="+endpoints, "put", "key", fmt.Sprint(n))
	}
	f.await("the cluster is writable", func() bool { return put(0).Run() == nil })
	ctx, stop := context.WithCancel(f.Context())
	defer stop()
	result := writeAll(ctx, put)
	do()
	stop()
	written := len((<-result).acknowledged)
	if tried == 0 {
		f.Fatal("no write was tried")
	}
	fmt.Printf("etcd: %s: %d of %d writes failed\n", name, tried-written, tried)
	return tried - written
}
