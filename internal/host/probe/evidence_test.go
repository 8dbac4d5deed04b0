package probe

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/subprocess"
	systemd "github.com/afloat-project/afloat/internal/host/unit"
)

func TestKernelFaultCountsOnlyForAThreadThatWasSeen(t *testing.T) {
	nginx := func(pids ...int) map[string]systemd.Members {
		var m systemd.Members
		for _, pid := range pids {
			m.All = append(m.All, systemd.Process{PID: pid, UID: 33, Name: "nginx", Started: time.Since(bootedAt())})
		}
		return map[string]systemd.Members{"nginx.service": m, "ssh.service": {All: []systemd.Process{{PID: 11, Name: "sshd"}}}}
	}
	for _, c := range []struct {
		message       string
		after         time.Duration
		proven, named int
	}{
		{"nginx[91]: segfault at 0 ip 00005 sp 00007 error 4 in libz.so.1[7f+1]", time.Second / 2, 1, 1},
		{"traps: nginx[91] general protection fault ip:7f", time.Second / 2, 1, 1},
		{"traps: nginx[91] trap invalid opcode ip:7f", time.Second / 2, 1, 1},
		{"nginx[93]: segfault at 0", 0, 0, 1},                         // a user's program of that name
		{"nginx[10]: segfault at 0", time.Second / 2, 0, 1},           // it still runs
		{"nginx[91]: segfault at 0", time.Minute, 0, 0},               // the ID has been reused
		{"a[91] bus error[93]: segfault at 0", time.Second / 2, 0, 0}, // a name that looks like an ID
		{"sshd[93]: segfault at 0 ip 00005", 0, 0, 0},
	} {
		before, h := nginx(10, 91), &Host{}
		now := time.Now()
		h.Ask = said(map[string]string{"_TRANSPORT=kernel": fmt.Sprintf(`{"__REALTIME_TIMESTAMP":"%d","_TRANSPORT":"kernel","MESSAGE":%q}`, now.Add(c.after).UnixMicro(), c.message)})
		h.threads.note(before, now)
		h.threads.note(nginx(10, 92), now.Add(5*time.Second))
		records, err := h.crashRecords(t.Context(), CrashQuery{}, nil)
		forged := journalRecord{Message: journalText(c.message), Transport: "stdout"}
		faults := faultsIn(append(records, forged))
		for range 2 { // each query reads the same messages again
			proven, named := h.threads.attribute(faults, time.Time{}), byName(faults, nginx(10, 92))
			if len(faults) != 1 || len(proven) != c.proven || len(named) != c.named || err != nil {
				t.Errorf("%s: proven %v, by name %v, %v", c.message, proven, named, err)
			}
		}
	}
}

func TestOnlyAMasterReportsCrashes(t *testing.T) {
	const ofNginx, ofShell = "[alert] 7#7: worker process 9 exited on signal 11", "Segmentation fault"
	services := map[string]systemd.Members{"web.service": systemd.MembersOf([]systemd.Process{
		{PID: 10, Parent: 1, Program: "/usr/bin/dash"}, {PID: 11, Parent: 10, Program: "/usr/sbin/nginx"},
		{PID: 12, Parent: 11, Program: "/usr/sbin/nginx"}, {PID: 13, Parent: 12, Program: "/usr/bin/bash"},
	}, 10)}
	for _, c := range []struct {
		pid     int
		message string
		want    int
	}{{10, ofShell, 1}, {11, ofNginx, 1}, {11, ofShell, 0}, {12, ofNginx, 0}, {13, ofShell, 0}, {14, ofShell, 0}} {
		h := &Host{Ask: said(map[string]string{"journalctl": fmt.Sprintf(`{"__REALTIME_TIMESTAMP":"1","_SYSTEMD_UNIT":"web.service","_PID":"%d","MESSAGE":%q}`, c.pid, c.message)})}
		masters := mastersIn([]string{"web.service"}, services)
		records, err := h.crashRecords(t.Context(), CrashQuery{}, masters)
		if got := loggedCrashes(CrashQuery{}, masters, records); len(got) != c.want || err != nil {
			t.Errorf("%+v: got %v, %v", c, got, err)
		}
	}
}

func TestAFloodOfAMasterHidesNoFault(t *testing.T) {
	const ofMaster = `{"__REALTIME_TIMESTAMP":"1","_SYSTEMD_UNIT":"web.service","_PID":"10","MESSAGE":"Segmentation fault"}`
	masters := mastersIn([]string{"web.service"}, map[string]systemd.Members{"web.service": systemd.MembersOf([]systemd.Process{{PID: 10, Program: "/usr/bin/dash"}}, 10)})
	h := &Host{Ask: func(_ context.Context, _ string, args ...string) (string, error) {
		if slices.Contains(args, "_PID=10") {
			return ofMaster, subprocess.ErrOutputLimit
		}
		return `{"__REALTIME_TIMESTAMP":"2","_TRANSPORT":"kernel","MESSAGE":"db[91]: segfault at 0"}`, nil
	}}
	records, err := h.crashRecords(t.Context(), CrashQuery{}, masters)
	if faults, logged := faultsIn(records), loggedCrashes(CrashQuery{}, masters, records); len(faults) != 1 || len(logged) != 1 || err != nil {
		t.Errorf("got the faults %v and the logged crashes %v (%v), want one of each", faults, logged, err)
	}
}

func TestProbesIgnoreOtherClients(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	stream, errStream := net.Listen("tcp", "127.0.0.1:0")
	packets, errPackets := net.ListenPacket("udp", "127.0.0.1:0")
	if err := errors.Join(errStream, errPackets); err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	defer packets.Close()
	for _, address := range []net.Addr{stream.Addr(), packets.LocalAddr()} {
		first, err := net.Dial(address.Network(), address.String())
		if err == nil {
			defer first.Close()
			_, err = first.Write([]byte("x"))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(echoThrough(ctx, stream, nil), echoDatagram(ctx, packets)); err != nil {
		t.Error(err)
	}
}

func TestUsersUnitsAndMountsAreNotCompared(t *testing.T) {
	const mount = "Id=m.mount\nActiveState=active\nFragmentPath=/run/systemd/generator/m.mount\n"
	h := &Host{Root: t.TempDir(), Ask: said(map[string]string{
		"systemctl show": mount + "Where=/media/share\n\n" + mount + "Where=/srv/share\n",
		"list-units": "session-4.scope\nuser-runtime-dir@1000.service\nsshd@3-10.0.0.1:22-10.0.0.2:4711.service\nsystemd-coredump@0-812-0.service\n" +
			"cron-ada-ada-0.service\ncron-backup-db.service\npostgresql@15-main.service\npostgresql@15-db-1.service\n",
	})}
	write(t, h.Root+"/etc/fstab", "nas:/a /media/share/ nfs noauto,users\n#//nas/b /srv/share cifs user\n//nas/b /srv/share cifs user=ada\n", 0o644)
	got, err := h.State(t.Context())
	if fmt.Sprint(got.Mounts, got.Failed) != "[/srv/share] [cron-backup-db.service postgresql@15-main.service postgresql@15-db-1.service]" || err != nil {
		t.Errorf("got %v, %v, %v", got.Mounts, got.Failed, err)
	}
}

func TestMountsOfJobsAreNotCompared(t *testing.T) {
	const mount = "Id=m.mount\nActiveState=active\nFragmentPath=/run/systemd/generator/m.mount\n"
	h := &Host{Root: t.TempDir(), Ask: said(map[string]string{"systemctl show": mount + "Where=/backup\n\n" + mount + "Where=/data\nRequiredBy=db.service\n", "list-units": ""})}
	write(t, h.Root+"/etc/fstab", "nas:/a /backup nfs noauto\nnas:/b /data nfs noauto\n", 0o644)
	if got, err := h.State(t.Context()); fmt.Sprint(got.Mounts) != "[/data]" || err != nil {
		t.Errorf("got %v, %v", got.Mounts, err)
	}
}
