package e2e

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/builder/kit/kittest"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/test/stabletest"
)

// refusals are the prominent fixes that cannot be live patched. All others must build, load and revert.
var refusals = map[string]struct{ code, advice string }{
	"CVE-2026-46331": {"type-changed", "--module act_pedit --start"},
	"CVE-2026-46333": {"unpatchable-file", "a shield cannot block vmlinux"},
	"CVE-2025-39964": {"type-changed", "a shield cannot block af_alg"},
	"CVE-2024-36971": {"unpatchable-file", "a shield cannot block vmlinux"},
}

// workload is an argument of testdata/use.c, the modules that it needs, and the patched functions that it calls.
type workload struct{ name, modules, functions string }

var workloads = map[string]workload{
	"CVE-2026-43499": {"mutex", "", "remove_waiter"},
	"CVE-2026-31431": {"aead", "ctr ghash_generic gcm", "aead_recvmsg af_alg_count_tsgl af_alg_pull_tsgl"},
	"CVE-2026-46242": {"epoll", "", "ep_remove"},
}

// TestProminentFixes builds a live patch from each fix, and loads and reverts it on one guest per kernel.
func TestProminentFixes(t *testing.T) {
	if os.Getenv("AFLOAT_CVES") == "" {
		t.Skip("make cves runs it")
	}
	fixes, donor := stabletest.Prominent(t)
	byKernel := map[string][]stabletest.Fix{}
	for _, f := range fixes {
		kernel := f.Kernel(t)
		byKernel[kernel] = append(byKernel[kernel], f)
	}
	tried, live := 0, 0
	for _, kernel := range slices.Sorted(maps.Keys(byKernel)) {
		t.Run(kernel, func(t *testing.T) {
			shared := workloadGuest(t, kernel)
			for _, f := range byKernel[kernel] {
				t.Run(f.CVE, func(t *testing.T) {
					w := *shared
					w.T = t
					tried++
					if w.tryFix(f, donor(f)) {
						live++
					}
				})
			}
		})
	}
	fmt.Printf("cves_prominent %d\ncves_prominent_live %d\n", tried, live)
}

// workloadGuest boots a guest that has testdata/use.c as /tmp/use.
func workloadGuest(t *testing.T, kernel string) *world {
	t.Helper()
	(&world{T: t}).afloat("kernel", "fetch", kernel)
	w := newWorldOf(t, kernel)
	if out, err := exec.CommandContext(t.Context(), "gcc", "-static", "-s", "-pthread", "-o", w.file("use"), "testdata/use.c").CombinedOutput(); err != nil {
		t.Fatalf("compile the workload: %v: %s", err, out)
	}
	program, err := os.ReadFile(w.file("use"))
	w.succeeds(err)
	flags := []string{"--memory", "512"}
	if kernel == before {
		flags = append(flags, "--loadable", "act_pedit")
	}
	w.up(1, flags...)
	w.succeeds(w.host("h1").Put(t.Context(), "/tmp/use", 0o755, program))
	return w
}

// tryFix reports whether a fix was built, loaded and reverted.
func (w *world) tryFix(f stabletest.Fix, donor string) bool {
	diff, err := f.Diff(kittest.Open(w.T, w.kernel).Source(), donor)
	w.succeeds(err)
	name := strings.ToLower(f.CVE)
	w.succeeds(os.WriteFile(w.file("fix.patch"), diff, 0o600))
	out, err := w.try("bundle", "build", "--kernel", w.kernel, "--key", w.file("publisher"), "--name", name, "--no-boot-test", "-o", w.file(name+".afloat"), w.file("fix.patch"))
	w.Logf("%s, reversed: %t\n%s", f.Name, f.Reversed, out)
	if want, refused := refusals[f.CVE]; refused {
		exit, failed := errors.AsType[*exec.ExitError](err)
		if !failed || exit.ExitCode() != cmdutil.ExitRefused || !strings.Contains(out, want.code) || !strings.Contains(out, want.advice) {
			w.Fatalf("got %v, want the refusal %+v", err, want)
		}
		w.followAdvice(out)
		return false
	}
	w.succeeds(err)
	file, err := os.ReadFile(w.file(name + ".afloat"))
	w.succeeds(err)
	b, err := bundle.Decode(file)
	w.succeeds(err)
	w.loadAndRevert(b, workloads[f.CVE])
	return !w.Failed()
}

var shieldCommand = regexp.MustCompile(`"afloat (cve shield --module (\S+) --start)"`)

// followAdvice checks a refusal's form, and runs the shield command in it, if any.
func (w *world) followAdvice(out string) {
	lines := strings.Split(strings.TrimSpace(strings.ReplaceAll(out, "afloat: ", "")), "\n")
	if !strings.HasPrefix(lines[len(lines)-1], "hint: for operators: reboot") {
		w.Error("the refusal does not end with advice for operators")
	}
	if len(slices.Compact(slices.Sorted(slices.Values(lines)))) != len(lines) {
		w.Error("the refusal repeats a line")
	}
	if found := shieldCommand.FindStringSubmatch(out); found != nil {
		w.blocks()
		w.Log(w.afloat(append(strings.Fields(found[1]), "--days", "0")...)) // the guest has just booted
		w.blocks(found[2])
	}
}

// loadAndRevert loads the patched modules and the patch, and runs the workload before, with and after it.
func (w *world) loadAndRevert(b *bundle.Bundle, use workload) {
	m, h := b.Manifest, w.host("h1")
	objects := []string{}
	for _, f := range m.Functions {
		objects = append(objects, f.Object)
	}
	for _, c := range m.Callbacks {
		objects = append(objects, c.Object)
	}
	objects = slices.Compact(slices.Sorted(slices.Values(objects)))
	for _, module := range slices.Concat(objects, strings.Fields(use.modules)) {
		if module != "vmlinux" {
			w.succeeds(h.Insert(w.Context(), module))
		}
	}
	w.succeeds(h.Put(w.Context(), "/tmp/patch.ko", 0o644, b.Payload))
	w.traceWorkload(use, m.Module, false)
	w.turn("h1", m.Module, true)
	for _, object := range objects {
		w.guest("h1", "grep", "-qx", "1", "/sys/kernel/livepatch/"+m.Module+"/"+object+"/patched")
	}
	w.traceWorkload(use, m.Module, true)
	w.guest("h1", "sh", "-c", "echo 0 >/sys/kernel/livepatch/"+m.Module+"/enabled")
	w.settled("h1", 0) // the module stays loaded, so the trace would show a call that still reaches it
	w.traceWorkload(use, m.Module, false)
	w.clean("h1")
}

// traced runs the workload $1, and prints its calls of the functions $2, each with its module.
const traced = `cd /sys/kernel/tracing
echo 1 >options/sym-offset
echo "$2" >set_ftrace_filter
echo function >current_tracer
/tmp/use "$1"
grep ' use-' trace
echo nop >current_tracer`

// traceWorkload checks that the workload succeeds and calls each function, and that it calls those
// of the live patch's module exactly while patched.
func (w *world) traceWorkload(use workload, module string, patched bool) {
	if use.name == "" {
		return
	}
	trace := w.guest("h1", "sh", "-ec", traced, "trace", use.name, use.functions)
	for function := range strings.FieldsSeq(use.functions) {
		calls := regexp.MustCompile(`: `+function+`\+\S+ \[`+module+`\]`).FindAllString(trace, -1)
		w.Logf("patched: %t, calls of the new %s: %d", patched, function, len(calls))
		if !strings.Contains(trace, ": "+function+"+") || (len(calls) > 0) != patched {
			w.Errorf("unexpected trace:\n%s", trace)
		}
	}
}

func (w *world) succeeds(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}
