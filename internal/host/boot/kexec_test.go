package boot

import (
	"context"
	"strings"
	"testing"
)

// TestKexec: the next kernel gives way if it panics, whatever the running one was started with, and gets
// the initrd that finds its disk, not the one with the processor's microcode.
func TestKexec(t *testing.T) {
	k := efiHost(t)
	change(t, k, entryOf(newer), "initrd /debian/", "initrd /ucode.img\ninitrd /debian/")
	put(t, k, "boot/efi/ucode.img", "x")
	put(t, k, "proc/cmdline", "BOOT_IMAGE=/vmlinuz initrd=\\x root=LABEL=root ro panic=0 quiet\n")
	var calls []string
	k.Run = func(_ context.Context, name string, args ...string) (string, error) {
		calls = append(calls, name+" "+strings.Join(args, " "))
		return "", nil
	}
	if err := k.Kexec(t.Context(), newer); err != nil {
		t.Fatal(err)
	}
	if len(calls) != 2 || !strings.Contains(calls[0], newer+"/initrd.img --command-line=root=LABEL=root ro quiet panic=30") || calls[1] != "systemctl --no-block kexec" {
		t.Errorf("ran %q", calls)
	}
}
