package wire

import "testing"

func TestShortestWay(t *testing.T) {
	for _, c := range []struct {
		pending Pending
		updated []string
		want    BootWay
	}{
		{Pending{Reboot: []string{"libc6:amd64", "dbus", "libssl3t64"}}, []string{"systemd", "nginx", "linux-libc-dev", "kernel-headers", "kmod-libs"}, BootSoft},
		{Pending{Kernel: "6.1.0-56-amd64"}, []string{"libc6"}, BootKexec},
		{Pending{Reboot: []string{"an unknown package"}}, nil, BootKexec},
		{Pending{}, []string{"intel-microcode"}, BootKexec},
		{Pending{}, []string{"kernel-core"}, BootKexec},
		{Pending{}, []string{"zfs-dkms"}, BootKexec},
		{Pending{}, []string{"linux-image-amd64", "shim-signed"}, BootFirmware},
		{Pending{Reboot: []string{"systemd-boot"}}, nil, BootFirmware},
	} {
		if got, because := ShortestWay(c.pending, c.updated); got != c.want || (because == "") != (got == BootSoft) {
			t.Errorf("%v and %v: got %s because of %q, want %s", c.pending, c.updated, got, because, c.want)
		}
	}
}
