package full

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/builder/kit/kittest"
	"github.com/afloat-project/afloat/internal/lab"
	"github.com/afloat-project/afloat/test/dmlab"
)

// TestModuleByOrder puts another build of a module below a mounted file system and a disk
// that fio verifies, and back; then builds that do not start, and exchanges that are killed.
func TestModuleByOrder(t *testing.T) {
	onlyInASuite(t)
	module, err := dmlab.Build(t.Context(), kittest.Open(t, kernel), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	f := boot(t, 1)
	h := f.Hosts()[0]
	for name, ko := range map[string][]byte{
		"lab-1": module.Variant(1, dmlab.Nowhere), "lab-2": module.Variant(2, dmlab.Nowhere),
		"lab-loading": module.Variant(3, dmlab.Loading), "lab-table": module.Variant(3, dmlab.Table), "lab-resuming": module.Variant(3, dmlab.Resuming),
	} {
		if err := h.Put(t.Context(), "/etc/afloat/modules.d/"+name+".ko", 0o644, ko); err != nil {
			t.Fatal(err)
		}
	}
	f.script(h, `modprobe -a dm_mod loop; modprobe brd rd_nr=1 rd_size=65536
insmod /etc/afloat/modules.d/lab-1.ko
truncate -s 64M /root/files.img && losetup /dev/loop0 /root/files.img
dmsetup create disk --table '0 131072 lab /dev/ram0'
dmsetup create files --table '0 131072 lab /dev/loop0'
mkfs.ext4 -q /dev/mapper/files && mount /dev/mapper/files /mnt`)

	alone := f.fio(h, func() { f.script(h, "sleep 30") })
	exchanged := f.fio(h, func() {
		id := f.exchange(h, "lab-2", "lab-1", complete)
		f.served(h, 2)
		f.afloat("rollout", "revert", id, "--reason", "to see it go back")
		f.untilRollout(10*time.Minute, id, inState(api.RolloutReverted))
		f.served(h, 1)
	})
	fmt.Printf("module: longest I/O %d ms while the module was exchanged twice, %d ms without\n", exchanged.Milliseconds(), alone.Milliseconds())

	f.fio(h, func() {
		for _, build := range []string{"lab-loading", "lab-table", "lab-resuming"} {
			f.afloat("rollout", "abort", f.exchange(h, build, "", mentions("the previous build was restored")), "--reason", "it has failed")
			f.served(h, 1)
		}
	})
	f.fio(h, func() { f.killExchanges(h) })
	f.script(h, "timeout 2m sh -c 'until umount /mnt; do sleep 1; done'; fsck.ext4 -fn /dev/mapper/files")
	if said := f.script(h, "dmesg"); strings.Contains(said, "BUG:") || strings.Contains(said, "I/O error") || strings.Contains(said, "WARNING:") {
		t.Errorf("the kernel complains: %s", said)
	}
}

// exchange has a rollout put a build in place, and waits until it meets a condition.
func (f *fleet) exchange(h *lab.Host, build, from string, want condition) (id string) {
	f.Helper()
	target := "module: " + build
	if from != "" {
		target += ", from: " + from
	}
	id = f.start(fmt.Sprintf("name: %s\ntarget: {%s}\nwaves: [{size: 100%%, soak: 1s}]\nunavailable: 100%%\n", build, target))
	f.untilRollout(10*time.Minute, id, want)
	return id
}

// served fails the test unless both disks use a version of the module, and nothing is left of an exchange.
func (f *fleet) served(h *lab.Host, version int) {
	f.Helper()
	want := fmt.Sprintf("disk: 0 131072 lab version %d\nfiles: 0 131072 lab version %[1]d", version)
	if got := f.script(h, "dmsetup status"); got != want {
		f.Errorf("the devices are\n%s\nwant\n%s", got, want)
	}
}

// killExchanges kills whoever exchanges the module at every third step, and now and then the
// agent too: then its next start ends what was begun.
func (f *fleet) killExchanges(h *lab.Host) {
	f.Helper()
	const stride = 3
	steps := 1
	for ; ; steps += stride {
		finish := "afloat-agent exchange --finish"
		if steps%4 == 0 {
			finish = "pkill -KILL afloat-agent"
		}
		said := f.script(h, fmt.Sprintf(`next=lab-2; if dmsetup status disk | grep -q 'version 2'; then next=lab-1; fi
if lab-guest cut-off %d afloat-agent exchange $next 2>&1; then %s; fi
for n in $(seq 600); do
  if [ ! -e /run/afloat/exchange.json ] && ! dmsetup info -c --noheadings -o name,suspended | grep -E 'afloat|Suspended'; then exit 0; fi
  sleep 0.1
done
echo "nobody has ended it" >&2; exit 1`, steps, finish))
		if strings.Contains(said, "exited before it could be killed") {
			break
		}
	}
	if steps < 35 {
		f.Errorf("an exchange of a module with two devices has only %d steps", steps)
	}
	fmt.Printf("module: killed at %d of some %d steps, and ended each time\n", steps/stride, steps)
}

// fio writes to the disk and verifies it while during runs. It returns the longest time
// that one piece of I/O took.
func (f *fleet) fio(h *lab.Host, during func()) time.Duration {
	f.Helper()
	f.script(h, `rm -f /tmp/fio.json; touch /tmp/fio.on; (while [ -e /tmp/fio.on ]; do date >/mnt/date && sync /mnt/date || echo "cannot write to /mnt" >>/tmp/fio.files; sleep 0.1; done) >/dev/null 2>&1 &
systemd-run --quiet --collect --unit=lab-fio -- fio --name=io --filename=/dev/mapper/disk --rw=randrw --bs=4k --direct=1 --numjobs=2 --offset_increment=50% --size=50% \
  --verify=crc32c --verify_backlog=64 --verify_fatal=1 --time_based --runtime=3600 --group_reporting --output-format=json --output=/tmp/fio.json`)
	during()
	out := f.script(h, `rm /tmp/fio.on; systemctl kill --signal=INT lab-fio.service; for n in $(seq 600); do systemctl is-active -q lab-fio.service || break; sleep 0.1; done
cat /tmp/fio.files 2>/dev/null >&2 && exit 1; cat /tmp/fio.json`)
	type side struct {
		IOs     int `json:"total_ios"`
		Latency struct {
			Max int64 `json:"max"`
		} `json:"clat_ns"`
	}
	var said struct {
		Jobs []struct {
			Error       int
			Read, Write side
		}
	}
	if err := json.Unmarshal([]byte(out[max(0, strings.Index(out, "{")):]), &said); err != nil || len(said.Jobs) != 1 {
		f.Fatalf("fio said %s (%v)", out, err)
	}
	job := said.Jobs[0]
	if job.Error != 0 || job.Read.IOs == 0 || job.Write.IOs == 0 {
		f.Errorf("fio: error %d after %d reads and %d writes: %s", job.Error, job.Read.IOs, job.Write.IOs, out)
	}
	return time.Duration(max(job.Read.Latency.Max, job.Write.Latency.Max))
}
