package boot

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestSetUp lets the real shell read the settings as grub-mkconfig does.
func TestSetUp(t *testing.T) {
	k := testHost(t)
	if err := os.Remove(filepath.Join(k.Root, "boot/grub/grubenv")); err != nil {
		t.Fatal(err)
	}
	change(t, k, "boot/grub/grub.cfg", `="${saved_entry}"`, `="0"`)
	run := func(ctx context.Context, name string, args ...string) (string, error) {
		if name == "update-grub" {
			change(t, k, "boot/grub/grub.cfg", `default="0"`, `default="${saved_entry}"`)
			return "", nil
		}
		return Here(ctx, name, args...)
	}
	if err := (GRUB{Root: k.Root, Run: run}).SetUp(t.Context()); err != nil {
		t.Fatal(err)
	}
	for before, want := range map[string]string{
		"true":                     "saved: panic=30",
		"GRUB_CMDLINE_LINUX=quiet": "saved:quiet panic=30",
		"GRUB_CMDLINE_LINUX_DEFAULT='quiet panic=5'": "saved:",
	} {
		out, err := Here(t.Context(), "sh", "-c", before+`; . "$1"; echo "$GRUB_DEFAULT:$GRUB_CMDLINE_LINUX"`, "sh", filepath.Join(k.Root, "etc/default/grub.d/afloat.cfg"))
		if got := strings.TrimSpace(out); got != want || err != nil {
			t.Errorf("after %q: %q, %v, want %q", before, got, err, want)
		}
	}
}
