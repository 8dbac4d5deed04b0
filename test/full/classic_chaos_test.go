package full

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/lab"
)

// rebootableSetup gives a container stand-ins for what the agent requires before a reboot: a kernel's
// files, a GRUB menu that nothing boots, and an empty kernel log. With ProtectControlGroups, systemd
// mounts a new /proc, which has the machine's boot ID instead of the container's.
const rebootableSetup = `release=$(uname -r)
mkdir -p /boot/grub /lib/modules/$release
echo unused | tee /boot/vmlinuz-$release /boot/initrd.img-$release /lib/modules/$release/modules.dep
dpkg-deb --fsys-tarfile /root/grub.deb | tar -x -C / ./usr/bin/grub-editenv
grub-editenv /boot/grub/grubenv create
cat >/boot/grub/grub.cfg <<END
load_env
set timeout=0
set default="\$saved_entry"
if [ "\$next_entry" ]; then
  set default="\$next_entry"
  set next_entry=
  save_env next_entry
fi
menuentry Linux --id linux {
  linux /boot/vmlinuz-$release panic=30
  initrd /boot/initrd.img-$release
}
END
` + emptyKernelLog

// makeRebootable runs rebootableSetup, and waits until all hosts report that they can reboot.
func (f *fleet) makeRebootable() {
	f.Helper()
	grub := f.debianFiles("grub-common")[0]
	for _, h := range f.Hosts() {
		f.put(h, "grub.deb", grub)
	}
	f.everywhere(rebootableSetup)
	polltest.Until(f, "all hosts can reboot", func() bool {
		return !slices.ContainsFunc(decode[[]api.Host](f, "host", "list"), func(h api.Host) bool {
			return h.Report == nil || h.Report.Blind != "" || !slices.Contains(h.Report.Abilities, api.ActionReboot)
		})
	})
}

// emptyKernelLog lets a container take restarts, for which the agent must be able to read a kernel log.
const emptyKernelLog = `mkdir -p /etc/systemd/system/afloat-agent.service.d
cat >/etc/systemd/system/afloat-agent.service.d/container.conf <<END
[Service]
ProtectControlGroups=no
ExecStartPre=+-mkfifo /dev/kmsg
ExecStart=
ExecStart=sh -c 'exec afloat-agent run \$\$RUN_FLAGS 9<>/dev/kmsg'
END
systemctl daemon-reload
systemctl restart afloat-agent`

// hangAtBoot adds a unit that never lets the next boot finish.
const hangAtBoot = `cat >/etc/systemd/system/unlock-disk.service <<END
[Unit]
DefaultDependencies=no
Before=sysinit.target
ConditionPathExists=!/run/unlocked
[Service]
Type=oneshot
ExecStart=sleep infinity
[Install]
WantedBy=sysinit.target
END
touch /run/unlocked
systemctl enable unlock-disk`

// bootIDs returns the current boot ID of each host.
func (f *fleet) bootIDs() (ids []string) {
	for _, h := range f.Hosts() {
		id, err := h.BootID(f.Context())
		f.must(err)
		ids = append(ids, id)
	}
	return ids
}

// busy is under with 100 requests per second, because a container is down for less than a second.
func (f *fleet) busy(do func()) lab.Load {
	stop := f.demand(f.Proxy().URL(), 100/hostCapacity)
	do()
	return stop()
}

// hoursAround returns a daily window of two hours.
func hoursAround(t time.Time) string {
	return fmt.Sprintf("Mon-Sun %s-%s UTC", t.Add(-time.Hour).UTC().Format("15:04"), t.Add(time.Hour).UTC().Format("15:04"))
}

// TestClassicChaos has a stored policy reboot a random sample of the hosts with the longest uptime.
func TestClassicChaos(t *testing.T) {
	t.Parallel()
	f := classicFleet(t, 5)
	booted, young := time.Now(), f.Hosts()[:2]
	f.makeRebootable()
	const limits = "waves: [{size: 100%, soak: 0s}]\nunavailable: 1\n"
	offHours := fmt.Sprintf("name: off-hours\ntarget: {reboot: always}\nwindows: [%q]\n%s", hoursAround(booted.Add(12*time.Hour)), limits)
	before := f.bootIDs()
	id := f.start(offHours)
	f.until(time.Minute, "window", "host", "explain", "h1")
	const older = 30 * time.Second // than the hosts that the control reboots
	time.Sleep(time.Until(booted.Add(older)))
	if !slices.Equal(f.bootIDs(), before) {
		t.Error("a host rebooted outside working hours")
	}
	f.afloat("rollout", "abort", id, "--reason=test")

	limit := time.Now().Add(-older * 5 / 6) // leaves room for a run that starts late
	load := f.busy(func() {
		for _, h := range young {
			f.reboot(h, "systemd-run --on-active=1s --timer-property=AccuracySec=1ms systemctl reboot")
		}
	})
	fmt.Printf("classic: chaos, control with reboots from a timer: %d of %d requests failed\n", load.Failed, load.Requests)
	if load.Failed == 0 {
		t.Error("no request failed in the control")
	}
	f.must(f.Proxy().WaitAllUp(t.Context()))

	due := time.Now().Add(65 * time.Second).Truncate(time.Minute).UTC()
	f.afloat("apply", f.policyFile(fmt.Sprintf("name: chaos\ntarget: {reboot: always, uptime: %s, sample: 2}\nschedule: %s\nwindows: [%q]\n%s",
		due.Sub(limit).Round(time.Second), due.Format("Mon 15:04 MST"), hoursAround(due), limits)))
	f.checkSample("r2", len(young))
	f.checkFailedBoots(young[0], young[1])
}

// checkSample checks that a rollout reboots two hosts, one at a time and without a failed request. It must skip the first hosts for their uptime.
func (f *fleet) checkSample(id string, young int) {
	before := f.bootIDs()
	mostOut := 0
	load := f.busy(func() {
		f.untilRollout(150*time.Second, id, condition{complete.name, func(d api.RolloutDetail) bool {
			out := 0
			for _, phase := range []api.HostPhase{api.HostDraining, api.HostRebooting, api.HostVerifying, api.HostWarming} {
				out += d.Phases[string(phase)]
			}
			mostOut = max(mostOut, out, mostAtOnce(d.Members)) // a container can reboot between two polls
			return complete.met(d)
		}})
	})
	after := f.bootIDs()
	var rebooted []string
	for i, h := range f.Hosts() {
		if after[i] != before[i] {
			rebooted = append(rebooted, h.Name)
		}
	}
	fmt.Printf("classic: chaos: %v rebooted, %d at a time: %d of %d requests failed\n", rebooted, mostOut, load.Failed, load.Requests)
	if len(rebooted) != 2 || mostOut != 1 || load.Failed > 0 {
		f.Errorf("want 2 reboots, 1 at a time, and no failed request: %s", load.Kinds())
	}
	status := f.afloat("rollout", "status", id, "--verbose")
	if !slices.Equal(after[:young], before[:young]) || !strings.Contains(status, "up for less than") {
		f.Errorf("the first %d hosts were not skipped for their uptime:\n%s", young, status)
	}
}

// mostAtOnce returns how many of a rollout's finished hosts were at work together, by their recorded times.
func mostAtOnce(hosts []api.RolloutHost) (most int) {
	for i, h := range hosts {
		if h.Started.IsZero() || h.Finished.IsZero() {
			continue
		}
		together := 1
		for j, other := range hosts {
			if j != i && !other.Started.After(h.Started) && other.Finished.After(h.Started) && h.Finished.After(other.Started) {
				together++
			}
		}
		most = max(most, together)
	}
	return most
}

func TestMostAtOnce(t *testing.T) {
	host := func(from, to int64) api.RolloutHost {
		return api.RolloutHost{Started: time.Unix(from, 0), Finished: time.Unix(to, 0)}
	}
	for want, hosts := range [][]api.RolloutHost{{{}}, {host(1, 1), host(1, 3), host(3, 5), {}}, {host(1, 4), host(3, 5)}} {
		if got := mostAtOnce(hosts); got != want {
			t.Errorf("%+v: got %d, want %d", hosts, got, want)
		}
	}
}

// checkFailedBoots checks that afloat status names a host that hangs in its boot, and one whose service is not enabled.
// The second must not reboot.
func (f *fleet) checkFailedBoots(hangs, disabled *lab.Host) {
	f.script(hangs, hangAtBoot)
	f.script(disabled, "systemctl disable nginx")
	load := f.busy(func() {
		const policy = "name: chaos-%s\ntarget: {reboot: always, sample: 1}\nselect: name=%[1]s\nunavailable: 1\n"
		f.afloat("apply", f.policyFile(fmt.Sprintf(policy, hangs.Name)+"timeouts: {boot: 1m, silent: 1m}\n"))
		f.afloat("apply", f.policyFile(fmt.Sprintf(policy, disabled.Name)+"timeouts: {stuck: 1m, drain: 1m}\n"))
		f.until(2*time.Minute, "1 host ("+hangs.Name, "status", "-o", "wide")
		f.until(time.Minute, "1 host ("+disabled.Name, "status", "-o", "wide")
		f.until(20*time.Second, "nginx.service is running but not enabled", "host", "explain", disabled.Name)
	})
	f.script(disabled, "systemctl is-active nginx")
	fmt.Printf("classic: chaos: reported a hung boot and a service that is not enabled: %d of %d requests failed\n", load.Failed, load.Requests)
	if load.Failed > 0 {
		f.Errorf("requests failed: %s", load.Kinds())
	}
}
