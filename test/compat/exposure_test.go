package compat

import (
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/test/compat/compattest"
)

// TestExposureOfReleases compares the periods that a release reported for a rollout's CVE with
// today's. 5654a0f kept them in the rollout log, and 6429702a also in the exposure journal.
func TestExposureOfReleases(t *testing.T) {
	for _, release := range since("5654a0f") {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, today(t))
			w.unpack("exposure-" + release + "/state.tgz")
			stored := w.read("said/exposure")
			before := decode[api.Exposure](t, stored)
			upgraded := time.Now()
			serveAndCompare := func(when string) (kill func()) {
				kill = w.serveAt(free(t), "127.0.0.1:0")
				out, _ := w.command(w.server, "afloat", "exposure", before.CVE, "-o", "json").Output() // exits with 2
				// The hosts are offline now, so a protected one has the cover "unknown".
				compattest.Whole(t, stored, json.RawMessage(out), "heard", "cover")
				for i, h := range decode[api.Exposure](t, out).Hosts {
					if h.Heard.IsZero() || h.Heard.After(upgraded) {
						t.Errorf("%s: %s has not connected since the upgrade, but was last seen at %s", when, h.Name, h.Heard)
					}
					if was := before.Hosts[i]; !reflect.DeepEqual(h.Periods, was.Periods) || h.Late != was.Late {
						t.Errorf("%s: got %+v, want %+v", when, h, was)
					}
				}
				return kill
			}
			serveAndCompare("after the upgrade")()
			kill := serveAndCompare("after a crash")
			w.afloat("backup", "keygen", "-o", "op")
			w.afloat("backup", "create", "--state=st", "--to=op.pub", "-o", "saved")
			kill()
			check(t, os.RemoveAll(filepath.Join(w.dir, "st")))
			w.afloat("backup", "restore", "--state=st", "--key=op", "saved")
			serveAndCompare("after a restore")
		})
	}
}
