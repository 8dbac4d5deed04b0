package executor

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/wire"
)

type bootableHost struct {
	Boots
	Machine
	noKexec, noReset error
}

func (bootableHost) Kernel() (kernel.ID, error)                                 { return kernel.ID{}, nil }
func (bootableHost) Able() error                                                { return nil }
func (bootableHost) Prepare(context.Context, string, kernel.ID) (string, error) { return "", nil }
func (bootableHost) CanSoftReboot() error                                       { return nil }
func (b bootableHost) CanKexec(string) error                                    { return b.noKexec }
func (b bootableHost) ResetsHang(context.Context) error                         { return b.noReset }

func TestBootWayWarnings(t *testing.T) {
	h, missing := checking(t, nil, nil, fleet.ModeAct), errors.New("missing")
	expect := func(b bootableHost, want, text string) {
		t.Helper()
		h.hands.Boots, h.machine = b, b
		if status, detail := h.testBootLoader(t.Context()); status != want || !strings.Contains(detail, text) {
			t.Errorf("got %s (%s), want %s (%s)", status, detail, want, text)
		}
	}
	expect(bootableHost{}, wire.CheckOK, "would be reset")
	expect(bootableHost{noKexec: missing, noReset: missing}, wire.CheckOK, "no kexec")
	expect(bootableHost{noReset: missing}, wire.CheckWarning, "would not be reset")
	if err := os.WriteFile(h.brokenFile(wire.BootKexec), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	expect(bootableHost{}, wire.CheckWarning, "no-kexec-reboot to try again")
}
