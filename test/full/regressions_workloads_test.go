package full

import (
	"fmt"
	"os"
	"testing"
	"time"
)

// refusing returns an update of a container runtime that fails one of its commands.
func refusing(runtime, command string) repack {
	return repack{runtime, fmt.Sprintf(`file=$(find usr/*bin -type f -name %s)
mv $file $file.real
printf '#!/bin/sh\ncase " $* " in *" %[2]s "*) echo "%[2]s is broken" >&2; exit 1 ;; esac\nexec /%%s.real "$@"\n' $file >$file
chmod +x $file`, runtime, command)}
}

// runningScript returns an update whose installation runs a command last.
func runningScript(name, command string) repack {
	return repack{name, fmt.Sprintf(`[ -e DEBIAN/postinst ] || echo '#!/bin/sh' >DEBIAN/postinst
sed -i '/^exit 0$/d' DEBIAN/postinst
echo '[ "$1" != configure ] || { %s; }' >>DEBIAN/postinst
chmod +x DEBIAN/postinst`, command)}
}

func TestRegressionsWorkloads(t *testing.T) {
	runtimes, err := os.ReadFile("testdata/regressions/workloads.sh")
	if err != nil {
		t.Fatal(err)
	}
	const health = ` --health-interval 3s --health-retries 2 --health-cmd 'test ! -e /flags/sick'`
	const docker = "systemctl enable --quiet --now containerd docker.socket docker\n"
	// The package of Docker's makers restarts the daemon. Debian's does not.
	restartsDocker := runningScript("docker.io", "systemctl reset-failed docker; systemctl restart docker")
	cases := []regression{{
		name:  "docker-cannot-create",
		setup: docker + "idle docker store --restart always; idle docker plain",
		bad:   refusing("runc", "create"), good: restartsDocker,
		works: "state docker Status running store plain",
		want:  undoneAndBlocked, names: []string{"container store", "cannot start"}, hosts: 3,
	}, {
		name:  "docker-health-check",
		setup: docker + "idle docker store" + health,
		bad:   refusing("runc", "exec"),
		works: "state docker Health.Status healthy store",
		want:  undoneAndBlocked, names: []string{"health check of container store"},
	}, {
		name: "docker-restarts",
		setup: docker + `idle docker store --restart always` + health + `
for name in plain stopped finished; do idle docker $name; done
idle docker scratch --rm
printf '[Unit]\nRequires=docker.service\nAfter=docker.service\n[Service]\nExecStart=docker start -a owned\nExecStop=docker stop owned\n' >/etc/systemd/system/owned.service
idle docker owned; docker stop owned; systemctl start owned`,
		bad:   runningScript("docker.io", "echo 0 >/srv/flags/finished; docker wait finished; docker stop stopped; systemctl restart docker"),
		works: "state docker Status running store plain owned; state docker Health.Status healthy store",
		want:  allKept, names: []string{"and started again:\n  container plain\nEnded", "not started again:\n  container scratch\nSeen", "health check of container store"},
		after: "state docker Status exited stopped finished",
		play: func(r *regressionRun) {
			r.everywhere("echo 'systemctl restart docker' >>/var/lib/dpkg/info/docker.io.postinst") // the dry run reads the installed script
			r.offer(r.c.bad, r.c.good)
			r.wantTexts("the dry run", r.script(r.Hosts()[0], "afloat-agent update --dry-run --refresh"), "would destroy container scratch")
			r.update()
			r.judge()
		},
	}, {
		name:  "docker-deployment",
		setup: docker + "for name in store replaced stopped; do idle docker $name --restart unless-stopped; done; idle docker finished",
		bad: runningScript("containerd", "docker rm -f replaced; echo 1 >/srv/flags/replaced; /usr/local/bin/idle docker replaced --restart always; "+
			"docker stop stopped; echo 3 >/srv/flags/finished"),
		works: "state docker Status running store",
		want:  allKept, names: []string{"old code of the host"}, watch: 70 * time.Second,
		after: `state docker Status exited stopped finished
afloat-agent status | grep "running old code.*container $(docker ps --quiet --filter name=store)"`,
	}, {
		name:  "docker-own-crash",
		setup: docker + "idle docker crashing --restart always; idle docker sick" + health,
		bad:   runningScript("sudo", "echo 1 >/srv/flags/crashing; touch /srv/flags/sick"),
		works: "state docker Status running sick",
		want:  allKept, watch: 70 * time.Second,
		after: `state docker Health.Status unhealthy sick; [ "$(docker inspect --format '{{.RestartCount}}' crashing)" -gt 3 ]`,
	}, {
		name:  "docker-idle",
		units: []string{"docker.socket"},
		bad:   repack{name: "runc"},
		works: "systemctl is-active docker.socket",
		want:  allKept,
		after: `[ "$(systemctl show --value --property=InactiveExitTimestampMonotonic docker)" = 0 ]; [ "$(ls /var/lib/containers/storage)" = tmp ]`, // Podman has not run
	}, {
		name:  "podman-health-check",
		setup: "idle podman store" + health,
		bad:   refusing("crun", "exec"),
		works: "state podman Health.Status healthy store",
		want:  undoneAndBlocked, names: []string{"health check of container store"},
	}, {
		name:  "podman-cannot-create",
		setup: "idle podman store --restart always",
		bad:   refusing("crun", "create"), good: runningScript("podman", "echo 1 >/srv/flags/store; sleep 3; rm /srv/flags/store"),
		works: "state podman Status running store",
		want:  undoneAndBlocked, names: []string{"container store", "cannot start"},
	}, {
		name:  "podman-old-code",
		setup: "idle podman store; idle podman stopped",
		bad:   runningScript("conmon", "podman stop stopped"),
		works: "state podman Status running store",
		want:  allKept, names: []string{"stop and start them:\n  container store\n"},
		after: "state podman Status exited stopped",
	}, {
		name: "containerd-cannot-create",
		setup: `systemctl enable --quiet --now containerd
for name in default/store k8s.io/pod; do
  ctr -n ${name%/*} run --detach --runc-binary /usr/local/bin/lab-runc --cgroup "" --cpu-shares 0 --rootfs --label containerd.io/restart.status=running \
    --label containerd.io/restart.policy=always /srv/image ${name#*/} /bin/sleep 99999
done`,
		bad: refusing("runc", "create"), good: runningScript("containerd", "ctr tasks kill --signal KILL store || true; ctr -n k8s.io tasks kill --signal KILL pod || true"),
		works: "ctr tasks list | grep RUNNING",
		want:  undoneAndBlocked, names: []string{"container default/store", "Kubernetes pods"},
	}}
	for i := range cases {
		cases[i].debian, cases[i].setup = "13", string(runtimes)+cases[i].setup
	}
	playRegressions(t, append(cases, guestCases()...)...)
}

func guestCases() []regression {
	guests := regression{
		debian:   "13",
		packages: []string{"libvirt-clients", "libvirt-daemon-system", "qemu-system-x86"},
		setup: `printf 'namespaces = []\ncgroup_controllers = []\nsecurity_driver = "none"\nremember_owner = 0\nuser = "root"\n' >>/etc/libvirt/qemu.conf
systemctl enable --quiet --now virtlogd.socket libvirtd
for name in mail spare; do
  echo "<domain type='qemu'><name>$name</name><memory unit='MiB'>16</memory><os><type arch='x86_64'>hvm</type></os></domain>" | virsh define /dev/stdin
  virsh start $name
done
virsh autostart mail`,
		works: "virsh domstate mail | grep running",
	}
	oldCode, killed := guests, guests
	oldCode.name, oldCode.want = "guest-old-code", allKept
	oldCode.bad = runningScript("qemu-system-x86", "virsh destroy spare")
	oldCode.names, oldCode.after = []string{"libvirtd.service: guest mail\n", "stop and start them:\n  guest mail\n"}, "virsh domstate spare | grep 'shut off'"
	killed.name, killed.want, killed.names = "guest-dies", undoneAndBlocked, []string{"guest mail", "its process has died"}
	killed.bad = runningScript("libvirt-daemon", "systemctl restart libvirtd; virsh list; kill -KILL $(cat /run/libvirt/qemu/mail.pid)")
	return []regression{oldCode, killed}
}
