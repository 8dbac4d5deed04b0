package lab

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/lab/guestwire"
)

// A full guest boots as real machines do: BIOS, GRUB from its own disk, a
// kernel of Debian's with its initrd, systemd. It reboots in place.

const (
	// Less would do, but Debian's 6.1.0-55 crashes in ext4 when it runs short of memory.
	fullMemoryMB = 1024
	layerFile    = "disk.qcow2" // what the guest wrote, above the image
	labDisk      = "lab.ext4"   // what the lab brings into the guest, mounted at /lab
	packageFile  = "afloat-agent.deb"
)

// Full reports whether the host is a complete Debian with systemd: a full guest or a container.
func (h *Host) Full() bool { return h.vm.image != "" }

func (m machine) fullArgs() []string {
	args := []string{
		// QEMU discards all translated code when this cache is full. The size is in MB.
		"-accel", "tcg,tb-size=512", "-m", strconv.Itoa(max(m.memoryMB, fullMemoryMB)),
		// Writes reach the host's page cache, so they survive the end of QEMU.
		"-drive", "if=none,id=d0,format=qcow2,cache=unsafe,file=" + layerFile,
		"-device", "virtio-blk-pci,drive=d0,addr=0x6,bootindex=0",
		"-drive", "if=none,id=d1,format=raw,readonly=on,file=" + labDisk,
		"-device", "virtio-blk-pci,drive=d1,addr=0x7,bootindex=1",
		"-device", "i6300esb,addr=0x8", "-action", "watchdog=reset",
	}
	if _, err := os.Stat(filepath.Join(m.dir, efiDisk)); err == nil {
		args = append(args, "-drive", "if=none,id=d2,format=raw,cache=unsafe,file="+efiDisk, "-device", "virtio-blk-pci,drive=d2,addr=0x9,bootindex=2")
	}
	return append(args, m.firmwareArgs()...)
}

// A guest that boots by UEFI has one more disk, and a firmware that remembers.
const (
	efiDisk      = "efi.img"
	efiVariables = "efi-variables"
	firmware     = "/usr/share/OVMF/OVMF_"
)

// AddDisk gives a full guest another disk, /dev/vdc, from its next power-on.
func (h *Host) AddDisk(mb int64) error {
	file, err := os.OpenFile(filepath.Join(h.vm.dir, efiDisk), os.O_CREATE|os.O_WRONLY|os.O_EXCL, 0o644)
	if err != nil {
		return fmt.Errorf("add a disk to %s: %w", h.Name, err)
	}
	return errors.Join(file.Truncate(mb<<20), file.Close())
}

// AddDiskFrom is AddDisk for an ext4 file system with a copy of a directory.
func (h *Host) AddDiskFrom(ctx context.Context, dir string, mb int) error {
	return makeDisk(ctx, filepath.Join(h.vm.dir, efiDisk), "data", mb, dir)
}

// BootByUEFI has a full guest boot from the partition for that on its further disk, from its next power-on.
func (h *Host) BootByUEFI() error {
	if err := copyFile(filepath.Join(h.vm.dir, efiVariables), firmware+"VARS_4M.fd"); err != nil {
		return fmt.Errorf("set up UEFI boot for %s: %w; install the Debian package ovmf", h.Name, err)
	}
	return nil
}

const agentUnit = "afloat-agent.service"

// withoutSystemd returns a command line in which systemctl only changes files, if the host is a full guest.
// An emulated daemon-reload takes seconds, and installing and joining would make five before StartAgent makes its own.
func (h *Host) withoutSystemd(argv ...string) []string {
	if !h.Full() || h.Container() {
		return argv
	}
	return append([]string{"env", "SYSTEMD_OFFLINE=1"}, argv...)
}

// InstallAgent installs the agent's package that the lab was last brought up with. StartAgent starts it.
func (h *Host) InstallAgent(ctx context.Context) error {
	install := h.withoutSystemd("dpkg", "--install", "/lab/"+packageFile) // apt would double the time under emulation
	if h.Container() {
		install = []string{"env", "DEBIAN_FRONTEND=noninteractive", "apt-get", "install", "--quiet", "--yes", "/lab/" + packageFile}
	}
	if _, err := h.Run(ctx, install...); err != nil {
		return fmt.Errorf("install the agent: %w", err)
	}
	return nil
}

// startAgentUnit needs no --reboots, because a guest's GRUB is already set up for them.
func (h *Host) startAgentUnit(ctx context.Context, flags []string) error {
	if err := h.configureAgent(ctx, flags); err != nil {
		return err
	}
	_, err := h.Run(ctx, "afloat-agent", "install")
	return err
}

// rotation tells the agent which load balancer sends work to the host.
func (h *Host) rotation() string {
	if h.vm.admin == 0 { // a version 1 lab
		return "{}"
	}
	return fmt.Sprintf(`{"haproxy": [{"socket": "%s:%d", "servers": ["hosts/%s"]}]}`, guestwire.Gateway, h.vm.admin, h.Name)
}

// grubConfig is read by the guest's GRUB at each boot, before its menu. It
// starts the watchdog, so that a kernel that hangs before it has a driver for
// it is reset too. The time is long: on a busy machine a good boot takes
// minutes. An entry of a test may set a shorter one. Each of two stages takes
// half of it, counted in ms. A GRUB that cannot do that goes on without.
//
// Each entry calls load_video before it loads its kernel. Under a BIOS, GRUB loads the kernel at 1 MiB and then
// moves its 64 MB to 16 MiB, byte by byte. At that distance, source and target evict each other from QEMU's TLB,
// and the move takes 10 s instead of 1 s. A small multiboot image, which the kernel replaces, shifts the source.
const grubConfig = `set lab='%s'
export lab
insmod setpci
insmod memrw
insmod regexp
function watchdog {
  setpci -v esb -d 8086:25ab 10.l
  if regexp --set=1:esb '^(.*)0$' "$esb"; then
    setpci -d 8086:25ab 68.b=0
    for register in 0 4; do
      write_word 0x${esb}c 0x80
      write_word 0x${esb}c 0x86
      write_dword 0x${esb}${register} $1
    done
    setpci -d 8086:25ab 68.b=2
  fi
}
watchdog 500000
function load_video {
  if [ "$grub_platform" = pc ]; then multiboot $prefix/i386-pc/core.img; else insmod all_video; fi
}
`

// prepareFull gives the guest its layer above the image, once, and a new disk
// with the lab's own programs each time.
func (m machine) prepareFull(ctx context.Context, c Config) error {
	layer := filepath.Join(m.dir, layerFile)
	if _, err := os.Stat(layer); errors.Is(err, os.ErrNotExist) {
		img, err := Lookup("qemu-img")
		if err != nil {
			return err
		}
		out, err := exec.CommandContext(ctx, img, "create", "-q", "-f", "qcow2", "-b", m.image, "-F", "raw", layer).CombinedOutput()
		if err != nil {
			return fmt.Errorf("create the disk of %s: %w: %s", m.host, err, strings.TrimSpace(string(out)))
		}
	}
	seed, err := os.MkdirTemp(m.dir, "seed-")
	if err != nil {
		return fmt.Errorf("create the disk of %s: %w", m.host, err)
	}
	defer os.RemoveAll(seed)
	for name, from := range c.labFiles() {
		if err := copyFile(filepath.Join(seed, name), from); err != nil {
			return fmt.Errorf("create the disk of %s: %w", m.host, err)
		}
	}
	grub := fmt.Sprintf(grubConfig, m.fullCmdline(c.Modules))
	if err := os.WriteFile(filepath.Join(seed, "grub.cfg"), []byte(grub), 0o644); err != nil {
		return fmt.Errorf("create the disk of %s: %w", m.host, err)
	}
	return makeDisk(ctx, filepath.Join(m.dir, labDisk), "afloat-lab", 64, seed)
}

// fullCmdline is what GRUB adds to the command line of every kernel. On a
// busy machine systemd must wait longer for units than it would.
func (m machine) fullCmdline(modules []string) string {
	line := fmt.Sprintf("systemd.hostname=%s no_timer_check systemd.default_timeout_start_sec=900 memmap=1M$%#x", m.host, ramoopsMB<<20)
	// These make emulation cheaper. With fixed addresses, QEMU translates a library once for all runs of a program.
	line += " norandmaps init_on_alloc=0 cryptomgr.notests 8250.nr_uarts=1 i8042.nokbd i8042.noaux"
	// The kernel reports a lockup after about 20 seconds. On a busy machine, a load for kexec takes longer than that.
	line += " watchdog_thresh=60 rcupdate.rcu_cpu_stall_timeout=120"
	if khz := tscKHz(); khz != 0 {
		line += fmt.Sprintf(" tsc_early_khz=%d", khz)
	}
	if len(modules) > 0 {
		line += " modules_load=" + strings.Join(modules, ",")
	}
	return line
}

func copyFile(to, from string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_CREATE|os.O_WRONLY|os.O_EXCL, 0o755)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}
