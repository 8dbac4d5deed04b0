package elfdiff

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/afloat-project/afloat/internal/base/safefile"
)

// kernelFlags are the ones of the kernel's that shape the objects.
var kernelFlags = []string{
	"-O2", "-g", "-std=gnu11", "-nostdinc", "-fno-PIE", "-mcmodel=kernel", "-mno-red-zone", "-fno-asynchronous-unwind-tables",
	"-fcf-protection=none", "-fno-common", "-fno-strict-aliasing", "-fno-jump-tables", "-fno-stack-protector", "-w",
	"-ffunction-sections", "-fdata-sections", "-pg", "-mfentry", "-mrecord-mcount",
}

// compile returns the object that gcc makes of a C source.
func compile(t testing.TB, source string) []byte {
	t.Helper()
	return compileWith(t, "gcc", source, kernelFlags...)
}

func compileWith(t testing.TB, compiler, source string, flags ...string) []byte {
	t.Helper()
	count, _ := calls.LoadOrStore(t, new(atomic.Int64))
	return objectOf(t, fmt.Sprint(t.Name(), count.(*atomic.Int64).Add(1)), compiler, source, flags)
}

// calls counts those of compileWith by test, so that equal sources still come from different directories.
var calls sync.Map

// original is compileWith for the unpatched side of a comparison, which many cases share.
func original(t testing.TB, compiler, source string, flags ...string) []byte {
	t.Helper()
	return objectOf(t, "original", compiler, source, flags)
}

// objectOf keeps its results in the user's cache, as Go does with its own. Calls with the same owner share one.
func objectOf(t testing.TB, owner, compiler, source string, flags []string) []byte {
	t.Helper()
	path, err := exec.LookPath(compiler)
	if err != nil {
		t.Skip("no " + compiler)
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = t.TempDir()
	}
	key := sha256.Sum256(fmt.Appendf(nil, "%q %q %q %q %q", owner, identity(compiler), identity("as"), source, flags))
	kept := filepath.Join(cache, "afloat", "test-objects", hex.EncodeToString(key[:]))
	if object, err := os.ReadFile(kept); err == nil {
		return object
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "unit.c"), []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), path, append(slices.Clone(flags), "-c", "unit.c", "-o", "unit.o")...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", compiler, err, out)
	}
	object, err := os.ReadFile(filepath.Join(dir, "unit.o"))
	if err != nil {
		t.Fatal(err)
	}
	if err := cmp.Or(os.MkdirAll(filepath.Dir(kept), 0o755), safefile.Replace(kept, object, 0o644)); err != nil {
		t.Logf("the object is not kept: %v", err)
	}
	return object
}

// versions has the results of identity.
var versions sync.Map

// identity returns the version of a program, with that of its distribution's package.
func identity(program string) string {
	version, _ := versions.LoadOrStore(program, sync.OnceValue(func() string {
		out, _ := exec.Command(program, "--version").Output() // clang needs no assembler
		return string(out)
	}))
	return version.(func() string)()
}

func read(t *testing.T, object []byte) *Object {
	t.Helper()
	o, err := Read(bytes.NewReader(object))
	if err != nil {
		t.Fatal(err)
	}
	return o
}

func diff(t *testing.T, orig, patched string) *Diff {
	t.Helper()
	d, err := Compare(read(t, original(t, "gcc", orig, kernelFlags...)), read(t, compile(t, patched)), Options{})
	if err != nil {
		t.Fatal(err)
	}
	return d
}

const prelude = `
extern int printk(const char *, ...);
extern void sink(void *);
extern void warn_at(const char *file, int line);
#define noinline __attribute__((noinline))
#define notrace __attribute__((no_instrument_function))
#define WARN_ON(c) do { if (__builtin_expect(!!(c), 0)) warn_at(__FILE__, __LINE__); } while (0)
#define BUG() asm volatile("1: ud2\n.pushsection __bug_table,\"aw\"\n2: .long 1b - 2b\n.long %c0 - 2b\n.word %c1\n.word 0\n.org 2b+12\n.popsection" \
	:: "i" (__FILE__), "i" (__LINE__))
#define EXTABLE(type) asm volatile("1: mov (%rdi), %rax\n2:\n.pushsection __ex_table,\"a\"\n.balign 4\n.long 1b - .\n.long 2b - .\n.long " #type "\n.popsection")
#define BRANCH(key) ({ asm goto("1: .byte 0x0f,0x1f,0x44,0,0\n.pushsection __jump_table,\"aw\"\n.balign 8\n.long 1b - ., %l[yes] - .\n.quad %c0 - .\n.popsection" \
	:: "i" (key) :: yes); 0; yes: 1; })
#define ALTERNATIVE(old, new, cpuid) asm volatile("1: " old "\n2:\n.pushsection .altinstructions,\"a\"\n.long 1b - ., 3f - .\n.word " #cpuid \
	"\n.byte 2b-1b, 4f-3f\n.popsection\n.pushsection .altinstr_replacement,\"ax\"\n3: " new "\n4:\n.popsection" ::: "memory")
#define HAS(cpuid) ({ asm goto("1: jmp 6f\n2:\n.pushsection .altinstructions,\"a\"\n.long 1b - ., 3f - .\n.word " #cpuid \
	"\n.byte 2b-1b, 4f-3f\n.popsection\n.pushsection .altinstr_replacement,\"ax\"\n3: jmp %l[no]\n4:\n.popsection\n" \
	".pushsection .altinstr_aux,\"ax\"\n6: testb $1, features+" #cpuid "(%%rip)\njnz %l[yes]\njmp %l[no]\n.popsection" :::: yes, no); \
	yes: 1; no: 0; })
#define LOCK asm volatile("1: lock incl counter(%%rip)\n.pushsection .smp_locks,\"a\"\n.balign 4\n.long 1b - .\n.popsection" ::: "memory")
#define STATIC_CALL(name) asm volatile("1: call __SCT__" #name "\n.pushsection .static_call_sites,\"aw\"\n.balign 4\n.long 1b - ., __SCK__" #name " - . + 2\n.popsection")
extern char features[]; extern int counter;
`
