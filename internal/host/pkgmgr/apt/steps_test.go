package apt

import (
	"fmt"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/host/pkgmgr"
)

// withService returns a host whose packages log their scripts, and an update in which the package db stops its service.
func withService(t *testing.T, lastLine string) (*host, pkgmgr.Transaction) {
	h := newHost(t)
	for _, version := range []string{"1", "2"} {
		for _, name := range []string{"db", "lib", "tool"} {
			log := fmt.Sprintf("<#!/bin/sh\necho %%s-%s >>%s\n", name, h.Path("scripts"))
			start := fmt.Sprintf(log, "start")
			if name+version == "db2" {
				start += lastLine
			}
			h.publish(name+"="+version, "DEBIAN/prerm"+fmt.Sprintf(log, "stop"), "DEBIAN/postinst"+start)
		}
		if version == "1" {
			h.start("db lib tool")
		}
	}
	h.refresh()
	tx := h.prepare("db=2 lib=2 tool=2", "")
	for _, c := range tx.Changes {
		tx.Units[c.Unit].Stops = c.Name == "db"
	}
	h.write("scripts", "")
	return h, tx
}

func TestAStoppedServiceWaitsForNoOtherPackage(t *testing.T) {
	h, tx := withService(t, "")
	for _, change := range []func() error{func() error { return h.Install(t.Context(), tx) }, func() error { return h.Undo(t.Context(), tx) }} {
		h.must(change())
		if scripts := h.read("scripts"); !strings.HasSuffix(scripts, "\nstop-db\nstart-db\n") || strings.Count(scripts, "\n") != 6 {
			t.Errorf("the scripts ran in this order:\n%s", scripts)
		}
		h.write("scripts", "")
	}
}

func TestAFailedStepIsUndoneFirst(t *testing.T) {
	h, tx := withService(t, "exit 1")
	h.equal(fmt.Sprint(pkgmgr.FailedPackages(h.Install(t.Context(), tx))), "[db]")
	h.write("scripts", "")
	h.must(h.Undo(t.Context(), tx))
	h.equal(h.run("dpkg-query -W -f ${Version}${db:Status-Abbrev} db lib tool"), "1ii 1ii 1ii")
	if scripts := h.read("scripts"); !strings.HasPrefix(scripts, "stop-db\nstart-db\n") {
		t.Errorf("the scripts ran in this order:\n%s", scripts)
	}
}
