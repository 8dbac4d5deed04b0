package buildcmd

import (
	"errors"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/builder/build"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/lab"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

func TestBootTestIsSkippedOnlyByFlagOrWithoutQEMU(t *testing.T) {
	noQEMU := &lab.MissingError{Program: lab.QEMU, Package: "qemu-system-x86"}
	noBusybox := &lab.MissingError{Program: "busybox", Package: "busybox-static"}
	noHelper := &lab.IncompleteError{Program: "afloat-lab-guest", Dirs: []string{"/usr/bin"}}
	for name, tc := range map[string]struct {
		flags      buildFlags
		obstacle   error
		skip, hint string // hint is part of the error's hint, "" for no error
	}{
		"all is there":          {},
		"left out":              {flags: buildFlags{noBootTest: true}, obstacle: noHelper, skip: "--no-boot-test"},
		"no QEMU":               {obstacle: noQEMU, skip: noQEMU.Error()},
		"no QEMU, but required": {flags: buildFlags{bootTest: true}, obstacle: noQEMU, hint: "qemu-system-x86"},
		"no busybox":            {obstacle: noBusybox, hint: "busybox-static"},
		"no guest helper":       {obstacle: noHelper, hint: "--no-boot-test"},
		"both flags":            {flags: buildFlags{bootTest: true, noBootTest: true}, hint: "--check"},
	} {
		t.Run(name, func(t *testing.T) {
			skip, err := tc.flags.bootTestSkipReason(tc.obstacle)
			hinted, ok := errors.AsType[*cmdutil.HintError](err)
			if skip != tc.skip || (err != nil) != (tc.hint != "") || err != nil && (!ok || !strings.Contains(hinted.Hint, tc.hint)) {
				t.Errorf("skip %q, error %v; want skip %q, hint %q", skip, err, tc.skip, tc.hint)
			}
		})
	}
}

func TestBootTestLoadsEveryTouchedModule(t *testing.T) {
	got := patchedModules(&build.Draft{Manifest: bundle.Manifest{
		Functions: []bundle.Function{{Object: "vmlinux"}, {Object: "xfs"}},
		Callbacks: []bundle.Callback{{Object: "cifs"}, {Object: "xfs"}, {Object: "vmlinux"}},
		Modules:   []bundle.PatchedModule{{Name: "rds"}, {Name: "xfs"}},
	}})
	if want := "cifs rds xfs"; strings.Join(got, " ") != want {
		t.Errorf("modules %v, want %s", got, want)
	}
}
