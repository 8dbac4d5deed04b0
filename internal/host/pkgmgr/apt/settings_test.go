package apt

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// apt refuses a default release that none of its sources has, and Install and Undo give it no sources.
func TestDefaultRelease(t *testing.T) {
	h := newHost(t)
	h.publish("app=1")
	h.publish("app=2")
	h.start("app=1")
	h.write("etc/apt/apt.conf.d/release", `APT::Default-Release "main";`)
	tx := h.prepare("app=2", "")
	h.must(h.Install(t.Context(), tx))
	h.expect("app=2")
	h.must(h.Undo(t.Context(), tx))
	h.expect("app=1")
}

func TestHooksRunInTheirOrderWithoutPreconfiguring(t *testing.T) {
	h := newHost(t)
	h.publish("app=1")
	h.publish("app=2")
	h.start("app=1")
	log := h.Path("hooks.log")
	// The first hook shows the list as apt has it.
	h.write("etc/apt/apt.conf.d/hooks", fmt.Sprintf(`DPkg::Pre-Install-Pkgs { "cat >>%[1]s"; %[2]q; "a=b; echo 'last one' >>%[1]s"; };
DPkg::Tools::Options::cat::Version "2";`, log, preconfigure))
	h.must(h.Install(t.Context(), h.prepare("app=2", "")))
	h.expect("app=2")
	text, err := os.ReadFile(log)
	h.must(err)
	ranOnce := strings.HasPrefix(string(text), "VERSION 2\n") && strings.Count(string(text), "VERSION 2\n") == 1 && strings.HasSuffix(string(text), "\nlast one\n")
	if !ranOnce || strings.Contains(string(text), "dpkg-preconfigure") {
		t.Errorf("the hooks have logged:\n%s", text)
	}
}
