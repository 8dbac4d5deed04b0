package build

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/builder/elfdiff"
	"github.com/afloat-project/afloat/internal/builder/kit/kittest"
)

// TestStuck: a kernel thread never leaves its main function, so the diff that
// changes it is refused by name, and can be left out.
func TestStuck(t *testing.T) {
	k := kittest.Open(t, testKernel)
	const audit, version = "kernel/audit.c", "fs/proc/version.c"
	thread := edited(t, k, audit, "\twhile (!kthread_should_stop()) {\n", "\twhile (!kthread_should_stop()) {\n\t\tcond_resched();\n")
	beside := edited(t, k, audit, `panic("audit: %s\n", message);`, `panic("audit: %s!\n", message);`)
	fix := edited(t, k, version, "utsname()->release,", "utsname()->nodename,")
	thread.Name, beside.Name, fix.Name = "thread.patch", "beside.patch", "fix.patch"
	o := options(t, k, "stuck", thread, beside, fix)
	_, err := Build(t.Context(), o)
	refused, ok := errors.AsType[*elfdiff.RefusedError](err)
	if !ok || len(refused.Refusals) != 1 || refused.Refusals[0].Symbol != "kauditd_thread" || !slices.Equal(refused.Refusals[0].Diffs, []string{"thread.patch"}) {
		t.Fatalf("%v", err)
	}
	o.LeaveOutStuck = true
	out, err := Build(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	m := out.Manifest
	if len(m.Sources) != 2 || m.Sources[0].Name != "beside.patch" || len(m.Functions) != 2 || len(m.Waivers) != 1 || m.Waivers[0].Of != "thread.patch" {
		t.Errorf("sources %v, functions %v, waivers %v", m.Sources, m.Functions, m.Waivers)
	}
	o.Patches = o.Patches[:1]
	if _, err := Build(t.Context(), o); err == nil || !strings.Contains(err.Error(), "kauditd_thread") {
		t.Errorf("with nothing else: %v", err)
	}
}
