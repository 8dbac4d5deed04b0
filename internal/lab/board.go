package lab

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// board is the hardware that QEMU emulates for a guest.
type board struct {
	qemu, machine, cpu string
	// firmware is the UEFI code, and variables the guest's own variable store. A guest without that file boots by BIOS.
	firmware, variables string
}

// x86CPU omits features that are slow to emulate: copying memory byte by byte (erms), a fifth level of
// page tables, bounds registers and protection keys. SMAP and SMEP stay, because they expose bad live patches.
// Linux 6.1 hangs at boot with fsrm but without erms, and QEMU 10 offers both.
const x86CPU = "max,erms=off,fsrm=off,la57=off,mpx=off,pku=off"

var (
	pcBoard = board{QEMU, "pc", x86CPU, firmware + "CODE_4M.fd", efiVariables}
	// OVMF protects the variables of Secure Boot with system management mode, which needs the q35 chipset.
	secureBoard = board{QEMU, "q35,smm=on", x86CPU, firmware + "CODE_4M.secboot.fd", "efi-secure-variables"}
	// The CPU "max" has pointer authentication, which is slow to emulate.
	arm64Board = board{"qemu-system-aarch64", "virt", "cortex-a57", "/usr/share/AAVMF/AAVMF_CODE.fd", efiVariables}
)

func (m machine) board() board {
	switch {
	case m.arm64:
		return arm64Board
	case m.has(secureBoard.variables):
		return secureBoard
	}
	return pcBoard
}

func (m machine) has(file string) bool {
	_, err := os.Stat(filepath.Join(m.dir, file))
	return err == nil
}

func (m machine) firmwareArgs() []string {
	b := m.board()
	if !m.has(b.variables) {
		return nil
	}
	args := []string{"-drive", "if=pflash,format=raw,readonly=on,file=" + b.firmware, "-drive", "if=pflash,format=raw,file=" + b.variables}
	if b == secureBoard {
		args = append(args, "-global", "driver=cfi.pflash01,property=secure,value=on")
	}
	return args
}

// UEFI is what a full guest needs to boot by UEFI from its first power-on.
type UEFI struct {
	ESP        string // path of a disk image with the EFI system partition, which becomes /dev/vdc
	Variables  string // path of the firmware's variable store
	SecureBoot bool   // use the x86-64 firmware that enforces the keys in Variables
}

// InstallUEFI copies u into a guest that has never booted.
func (h *Host) InstallUEFI(u UEFI) error {
	variables := efiVariables
	if u.SecureBoot {
		variables = secureBoard.variables
	}
	err := errors.Join(os.MkdirAll(h.vm.dir, 0o755),
		copyFile(filepath.Join(h.vm.dir, efiDisk), u.ESP), copyFile(filepath.Join(h.vm.dir, variables), u.Variables))
	if err != nil {
		return fmt.Errorf("set up UEFI boot for %s: %w", h.Name, err)
	}
	return nil
}
