package elfdiff

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// The objects of other toolchains are written in assembly, so that these tests need only gcc.

// asmFunction returns the assembly of a function in a section, which returns a number.
func asmFunction(section, name, body string, result int) string {
	return fmt.Sprintf(".section %s,\"ax\"\n.globl %[2]s\n.type %[2]s,@function\n%[2]s:\n%s\nmov $%d,%%eax\nret\n.size %[2]s,.-%[2]s\n", section, name, body, result)
}

func asmDiff(t *testing.T, orig, patched string) *Diff {
	t.Helper()
	assemble := func(text string) *Object { return read(t, compileWith(t, "gcc", text, "-x", "assembler")) }
	d, err := Compare(assemble(orig), assemble(patched), Options{})
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func wantOutcome(t *testing.T, d *Diff, changed string, refused ...Class) {
	t.Helper()
	var classes []Class
	for _, r := range d.Refusals {
		classes = append(classes, r.Class)
	}
	if !slices.Equal(slices.Compact(classes), refused) {
		t.Fatalf("refused %v, want %v", d.Refusals, refused)
	}
	if len(refused) == 0 {
		sameNames(t, "changed", names(d.Changed), strings.Fields(changed))
		checkChunks(t, d)
	}
}

const hook = "call __fentry__\n"

// recordmcount lists the hooks of sections that it knows by name, and turns all others into NOPs.
func TestRecordmcountNOP(t *testing.T) {
	const nop = "1: .byte 0x0f,0x1f,0x44,0,0\n"
	const removed = nop + ".reloc 1b+1, R_X86_64_NONE, __fentry__-4\n"
	listed := asmFunction(".init.text", "start", hook, 0) + ".section __mcount_loc,\"a\"\n.quad start\n"
	for name, tt := range map[string]struct {
		section, entry, rest string
		refused              []Class
	}{
		"no list":              {".text.f", removed, "", nil},
		"another is listed":    {".text.f", removed, listed, nil},
		"an ordinary NOP":      {".text.f", nop, listed, []Class{ClassNoHook}},
		"a section not traced": {".noinstr.text", removed, listed, []Class{ClassNoHook}},
	} {
		t.Run(name, func(t *testing.T) {
			d := asmDiff(t, asmFunction(tt.section, "f", tt.entry, 1)+tt.rest, asmFunction(tt.section, "f", tt.entry, 2)+tt.rest)
			wantOutcome(t, d, "f", tt.refused...)
		})
	}
}

func TestOlderAlternatives(t *testing.T) {
	alternative := func(replacement string, length int, padding string) string {
		return fmt.Sprintf("1: .fill 5,1,0x90\n.pushsection .altinstructions,\"a\"\n.long 1b-., %s\n.word 0x75\n.byte 5,%d%s\n.popsection\n", replacement, length, padding)
	}
	const code = ".pushsection .altinstr_replacement,\"ax\"\n2: lfence\n.popsection\n"
	for name, tt := range map[string]struct{ body, old, fresh string }{
		"replacement in another object": {alternative("__x86_indirect_alt_call_rax-.", 5, ""), "call_rax", "call_rdx"},
		// Twelve entries of 13 bytes are as long as thirteen of 12.
		"13 bytes, some without a replacement": {code + strings.Repeat(alternative("2b-.", 3, ",0")+alternative("0", 0, ",0"), 6), "lfence", "mfence"},
		"only one, without a replacement":      {alternative("0", 0, ",0"), "0x75", "0x76"},
	} {
		t.Run(name, func(t *testing.T) {
			orig := asmFunction(".text.f", "f", hook+tt.body, 1)
			d := asmDiff(t, orig, strings.Replace(orig, tt.old, tt.fresh, 1))
			wantOutcome(t, d, "f")
			if got, want := d.Special[".altinstructions"], strings.Count(tt.body, ".word"); got != want {
				t.Errorf("carries %d entries, want %d", got, want)
			}
		})
	}
}

func TestClangLocalSymbols(t *testing.T) {
	place := func(line int) string {
		return fmt.Sprintf(".section .rodata.str1.1,\"aMS\",@progbits,1\n.Lfile: .asciz \"a.c\"\n.section .data..L__unnamed_%d,\"aw\"\n.Lplace: .quad .Lfile\n.long %[1]d, 2\n", line)
	}
	const report = hook + "mov $.Lplace,%edi\ncall __ubsan_handle_out_of_bounds"
	wantOutcome(t, asmDiff(t, asmFunction(".text.f", "f", report, 1)+place(1), asmFunction(".text.f", "f", report, 2)+place(2)), "f")
	wantOutcome(t, asmDiff(t, asmFunction(".text.f", "f", report, 1)+place(1), asmFunction(".text.f", "f", report, 1)+place(2)), "")

	statics := func(names ...string) string {
		var data, body string
		for _, n := range names {
			data += fmt.Sprintf(".section .bss.%s,\"aw\",@nobits\n.type %[1]s,@object\n%[1]s: .zero 16\n.size %[1]s,16\n", n)
			body += "mov $" + n + ",%edx\ncall use\n"
		}
		return data + asmFunction(".text.f", "f", hook+body, 1)
	}
	wantOutcome(t, asmDiff(t, statics("f.__key", "f.__key.1"), statics("f.__key", "f.__key.2", "f.__key.4")), "f")
	wantOutcome(t, asmDiff(t, statics("f.count", "f.count.1"), statics("f.count", "f.count.2", "f.count.4")), "", ClassStaticLocal)
}

// Linux 4.15 to 5.4 jump to .text..refcount when a reference count overflows.
func TestRefcountSection(t *testing.T) {
	const body = hook + "lock incl (%rdi)\njs 1f\n.pushsection .text..refcount,\"ax\"\n1: lea (%rdi),%rcx\n2: ud2\n.popsection\n3:\n" +
		".pushsection __ex_table,\"a\"\n.long 2b-., 3b-., ex_handler_refcount-.\n.popsection"
	other := asmFunction(".text.g", "g", body, 1)
	d := asmDiff(t, asmFunction(".text.f", "f", body, 1)+other, asmFunction(".text.f", "f", body, 2)+other)
	wantOutcome(t, d, "f")
	if d.Special["__ex_table"] != 1 {
		t.Errorf("carries %v, want the exception entry of f", d.Special)
	}
}

func TestModinfo(t *testing.T) {
	object := func(result int, fields string) string {
		return asmFunction(".text.f", "f", hook, result) + ".section .modinfo,\"a\"\n.ascii \"" + strings.ReplaceAll(fields, " ", `\0`) + "\"\n"
	}
	for _, tt := range []struct {
		before, after string
		refused       []Class
	}{
		{"license=GPL ", "import_ns=DMA_BUF license=GPL ", nil},
		{"", "dummy.import_ns=DMA_BUF ", nil},
		{"import_ns=DMA_BUF ", "", nil},
		{"description=a ", "description=b ", nil},
		{"license=GPL ", "license=GPL alias=fs-x import_ns=DMA_BUF ", []Class{ClassInit}},
		{"softdep=pre:x ", "", []Class{ClassInit}},
	} {
		t.Run(tt.before+"to "+tt.after, func(t *testing.T) {
			wantOutcome(t, asmDiff(t, object(1, tt.before), object(2, tt.after)), "f", tt.refused...)
		})
	}
}
