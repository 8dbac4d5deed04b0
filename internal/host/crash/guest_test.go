package crash

import (
	"io/fs"
	"os"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/wire"
)

// testdata/guest has the logs that a Debian 12 guest left in `make lab SUITE=evidence`: one oops
// in a live patch saved by kdump-tools, and another by EFI pstore and systemd-pstore.
func TestFilesOfARealGuest(t *testing.T) {
	const signature = "ea2f6fe9ab767257"
	guest := os.DirFS("testdata/guest")
	for _, tc := range []struct{ name, files, to string }{
		{"kdump", "var/crash/*/dmesg.*", ""},
		{"archived pstore", "var/lib/systemd/pstore/*/*", ""},
		{"pstore", "var/lib/systemd/pstore/*/dmesg-*", live},
		{"only the joined logs", "var/lib/systemd/pstore/*/dmesg.txt", ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			files, err := fs.Glob(guest, tc.files)
			if err != nil {
				t.Fatal(err)
			}
			r := newRemains(t)
			for _, file := range files {
				text := fixture(t, "guest/"+file)
				if tc.to != "" {
					file = path.Join(tc.to, path.Base(file))
				}
				r.write(file, text, time.Minute)
				if tc.name == "kdump" { // the dump itself has 40 MB
					r.write(strings.Replace(file, "dmesg.", "dump.", 1), "", 2*time.Minute)
				}
			}
			if f := r.left(); f.Kind != wire.CrashPanic || f.Signature != signature || !strings.Contains(f.Text, wire.InPatch+"kmsg_open)") {
				t.Errorf("got %s %q: %.200q", f.Kind, f.Signature, f.Text)
			}
		})
	}
}
