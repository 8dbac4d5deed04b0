package reason

// Why the builder refused a patch. Each meaning names the value of the older class field.
var (
	InitCode = Build.define("init-code",
		"The patch changes `__init` code or data, or a table that is read only at boot or module load: initcalls, parameters, PCI fixups. Class `init`.",
		"Do the new work in a callback and waive the change ([write a patch](../how-to/write-a-patch.md)), or reboot into a fixed kernel.")
	DataChanged = Build.define("data-changed",
		"The initial value, size, alignment or name of an existing variable changed, and the running kernel keeps its own copy. Or a function pointer in a table cannot be switched safely. Class `data`.",
		"Set the value in a callback and add `AFLOAT_IGNORE_DATA`, or use a new variable.")
	TypeChanged = Build.define("type-changed",
		"A struct layout, an enum value or a variable's type changed, or the signature of an exported function whose callers cannot all be replaced. Running code still uses the old one. Class `type`.",
		"Keep the type unchanged. Put a new member in a shadow variable (`AFLOAT_SHADOW`).")
	ConstantChanged = Build.define("constant-changed",
		"A macro's value changed, and the running kernel has the old value in memory. Class `type`.",
		"Use new values for new meanings. If the value is never stored, add `AFLOAT_FORCE_TYPE`.")
	AllocationChanged = Build.define("allocation-changed",
		"The size of an allocation changed, so old and new code could overrun each other's buffers. Class `type`.",
		"Keep the size. If the memory does not outlive the function, add `AFLOAT_FORCE_TYPE`.")
	StateMismatch = Build.define("state-mismatch",
		"Old and new code disagree about live objects: a refcount, lock, initialized member, allocator, hash or untyped pointer. Class `type`.",
		"Handle objects from before the patch, for example with a shadow variable. Then add `AFLOAT_FORCE_TYPE`.")
	NoFtraceHook = Build.define("no-ftrace-hook",
		"ftrace cannot redirect the function: it is `notrace` or `noinstr`, or its whole file is built without tracing, as in kernel/trace. Class `no-entry-hook`.",
		"Patch its callers, in files that have ftrace hooks.")
	TransitionStuck = Build.define("transition-stuck",
		"The shipped kernel's call graph shows that a kernel thread, or every sleeping task, never leaves the function. The transition could not finish on any host. Class `stuck`.",
		"Ship the diff in a new kernel. `--leave-out-stuck` builds the other diffs and records the omission as a signed waiver.")
	UnpatchableFile = Build.define("unpatchable-file",
		"The change affects assembly (also through a header), a linker script, early boot code, Rust code, a build file or too many objects. Class `file`.",
		"Drop the file from the diff if the fix works without it. Otherwise reboot into a fixed kernel.")
	StalePointer = Build.define("stale-pointer",
		"The patch removes or renames a function or ops table that the running kernel may still point to, for example from a timer, work item or notifier. Class `address`.",
		"Give the replacement the old name. If the old code can stay in use, add `AFLOAT_IGNORE_FUNCTION` or `AFLOAT_IGNORE_DATA`.")
	SymbolConflict = Build.define("symbol-conflict",
		"A symbol is missing or ambiguous in the running kernel, or unpatched code would keep using another definition. Class `symbol`.",
		"Patch the definition that the running kernel uses, or choose a different name.")
	AmbiguousStatic = Build.define("ambiguous-static",
		"A static variable moved to another scope, or cannot be matched among several with the same name. Its value could be lost. Class `static-local`.",
		"Keep the declaration where it is. If the variable may restart from its initial value, rename it and add `AFLOAT_IGNORE_DATA`.")
	UncalledFunction = Build.define("uncalled-function",
		"The patch adds functions, but replaces no function that could call them. Class `uncalled`.",
		"Include the changes to the callers, which may be in another file.")
	ModuleStaticKey = Build.define("module-static-key",
		"A patched function branches on a static key that a module defines. The module may not be loaded when the kernel resolves the jump label. Class `jump-label`.",
		"Test the key with `static_key_enabled()`.")
	StaticCallChanged = Build.define("static-call-changed",
		"The patch defines a new static call or changes a trampoline. Class `static-call`.",
		"Use a function pointer.")
	ExportChanged = Build.define("export-changed",
		"The patch changes existing exports, or does nothing but add one. Class `export`.",
		"Keep the exports unchanged. New functions in a live patch do not need one.")
	AssemblyChanged = Build.define("assembly-changed",
		"Assembly outside any C function changed, or a function cannot be extracted from its section. Class `assembly`.",
		"Keep that code unchanged, or reboot into a fixed kernel.")
	SectionChanged = Build.define("section-changed",
		"The patch changes a section that the kernel has already processed, such as trace events, static SRCU structs or BTF IDs, or an unknown section. Class `section`.",
		"Keep the section unchanged. The hint gives an alternative for each known section.")
	SectionGroup = Build.define("section-group",
		"The function is in an ELF section group, so the linker may have kept any object's copy. Class `group`.",
		"Call a new function with a different name.")
	SpecialSection = Build.define("special-section",
		"An entry of a special section, such as alternatives, ORC data or runtime constants, cannot be included in a live patch. Class `special`.",
		"Avoid the construct that emits the entry, or patch the function's callers.")
	BadRelocation = Build.define("bad-relocation",
		"Patched code refers to something that a live patch cannot use, such as freed `__init` memory or a function sealed by IBT. Class `reference`.",
		"Remove the reference. For a sealed function, take the address of a new wrapper.")
	InvalidAnnotation = Build.define("invalid-annotation",
		"An `afloat-patch.h` annotation is invalid, or a state of the earlier bundle is missing or has a lower version. Class `author`.",
		"Correct the annotation. See [write a patch](../how-to/write-a-patch.md).")
	OriginalMismatch = Build.define("original-mismatch",
		"The unpatched source does not compile to the code of the shipped kernel. Class `proof`.",
		"Use the kit and the compiler of exactly this kernel.")
	UnaccountedChange = Build.define("unaccounted-change",
		"A difference between the objects is neither in the live patch nor explained. This is a bug in afloat. Class `lost`.",
		"Report it with the diff.")
)
