package boot

import (
	"os"
	"path/filepath"
	"testing"
)

// TestPackageRemoval runs the package's scripts and the real agent on a temporary root, with the
// arguments that dpkg and rpm pass.
func TestPackageRemoval(t *testing.T) {
	if testing.Short() {
		t.Skip("builds the agent")
	}
	t.Parallel()
	agent := filepath.Join(t.TempDir(), "afloat-agent")
	_, err := Here(t.Context(), "go", "build", "-o", agent, "github.com/afloat-project/afloat/cmd/afloat-agent")
	must(t, err)
	for _, tc := range []struct {
		name, prerm, postrm, saved string
		boots                      string
		settingsStay, stateStays   bool
	}{
		{"apt remove", "remove", "remove", "", newer, true, true},
		{"apt purge", "remove", "purge", "", newer, false, false},
		{"apt upgrade", "upgrade", "upgrade", "", running, true, true},
		{"dnf remove", "0", "0", "", newer, false, true},
		{"dnf upgrade", "1", "1", "", running, true, true},
		{"administrator's default", "remove", "purge", "1>2", running, false, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			k := testHost(t)
			settings := []string{"etc/modprobe.d/00-afloat-shield.conf", "etc/default/grub.d/afloat.cfg"}
			for _, file := range append(settings, "var/lib/afloat/identity.json", "usr/bin/other") {
				put(t, k, file, "x")
			}
			must(t, os.Symlink(agent, filepath.Join(k.Root, "usr/bin/afloat-agent")))
			setVariable(t, k, "saved_entry="+tc.saved)
			must(t, k.Pin(t.Context(), running))
			for _, script := range [][2]string{{"prerm", tc.prerm}, {"postrm", tc.postrm}} {
				_, err := Here(t.Context(), "env", "DPKG_ROOT="+k.Root, "sh", "../../../packaging/agent/"+script[0], script[1])
				must(t, err)
			}
			if got := emulate(t, k, 1); got != tc.boots {
				t.Errorf("GRUB boots %s, want %s", got, tc.boots)
			}
			wantFiles(t, k, tc.settingsStay, settings...)
			wantFiles(t, k, tc.stateStays, "var/lib/afloat/identity.json")
		})
	}
}

func TestUnpinSystemdBoot(t *testing.T) {
	k := efiHost(t)
	must(t, k.Pin(t.Context(), running))
	if removed, err := k.Unpin(t.Context()); !removed || err != nil || starts(k) != newer {
		t.Errorf("removed: %t, %v; %s boots", removed, err, starts(k))
	}
	_, err := k.Run(t.Context(), "bootctl", "set-default", "debian-"+running+".conf")
	must(t, err)
	if removed, err := k.Unpin(t.Context()); removed || err != nil || starts(k) != running {
		t.Errorf("the administrator's default was removed: %t, %v; %s boots", removed, err, starts(k))
	}
}
