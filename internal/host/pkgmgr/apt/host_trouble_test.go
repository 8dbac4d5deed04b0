package apt

import (
	"fmt"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/host/pkgmgr"
)

func TestAFailingHookAfterDpkgFailsNothing(t *testing.T) {
	for _, list := range []string{"DPkg::Post-Invoke", "APT::Install::Post-Invoke-Success"} {
		t.Run(list, func(t *testing.T) { failingLateHook(newHost(t), list) })
	}
}

func failingLateHook(h *host, list string) {
	h.publish("app=1")
	h.publish("app=2", "Depends: tools")
	h.publish("tools=2")
	h.start("app=1")
	h.write("etc/apt/apt.conf.d/50leftover", list+` { "false"; };`)
	tx := h.prepare("app=2", "tools=2")
	h.must(h.Install(h.Context(), tx))
	h.expect("app=2 tools=2")
	h.equal(strings.TrimSpace(h.run("apt-mark showauto")), "tools")
	h.must(h.Undo(h.Context(), tx))
	h.expect("app=1")
}

func TestALockedDebconfIsTheHostsTrouble(t *testing.T) {
	const locked = "DEBIAN/postinst<#!/bin/sh\necho 'debconf: DbDriver \"config\": /var/cache/debconf/config.dat is locked by another process: Resource temporarily unavailable' >&2\nexit 1"
	for script, want := range map[string]bool{locked: true, failing: false} {
		t.Run(fmt.Sprint(want), func(t *testing.T) {
			h := newHost(t)
			h.publish("app=1")
			h.publish("app=2", script)
			h.start("app=1")
			if err := h.Install(t.Context(), h.prepare("app=2", "")); err == nil || pkgmgr.IsOfHost(err) != want {
				t.Errorf("%q: got %v", script, err)
			}
		})
	}
	for _, names := range [][2]string{{"app", "pager"}, {"pager", "app"}} {
		t.Run(names[0]+" fails by itself", func(t *testing.T) {
			h := newHost(t)
			h.publish("app=1")
			h.publish("pager=1")
			h.publish(names[0]+"=2", failing)
			h.publish(names[1]+"=2", locked)
			h.start("app=1 pager=1")
			err := h.Install(t.Context(), h.prepare("app=2 pager=2", ""))
			if failed := pkgmgr.FailedPackages(err); pkgmgr.IsOfHost(err) || len(failed) != 1 || failed[0] != names[0] {
				t.Errorf("%v have failed: %v", failed, err)
			}
		})
	}
}
