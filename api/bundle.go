package api

import (
	"fmt"
	"strings"
	"time"
)

// Digest identifies a file by its content: "sha256:" followed by 64 hex digits.
type Digest string

// Short returns the first 12 hex digits.
func (d Digest) Short() string { return fmt.Sprintf("%.12s", strings.TrimPrefix(string(d), "sha256:")) }

// BundleState tells whether a bundle may be rolled out.
type BundleState string

// The states of a bundle.
const (
	BundlePresent   BundleState = "present"   // available
	BundleReverted  BundleState = "reverted"  // blocked after a revert, until an operator allows it
	BundleWithdrawn BundleState = "withdrawn" // permanently refused by all hosts
)

// BootTestResult tells whether a live patch was tested on its kernel in QEMU before it was signed.
type BootTestResult string

// The results of a boot test. A live patch that fails it is never signed.
const (
	BootTestPassed BootTestResult = "passed"
	BootTestNotRun BootTestResult = "not_run"
)

// Bundle is a signed live patch in the server's catalog.
type Bundle struct {
	// Shards names the shards that a withdrawal has not reached. It is set only in the response to one.
	Shards []string `json:"shards,omitempty"`

	// Digest identifies the bundle.
	Digest Digest      `json:"digest"`
	State  BundleState `json:"state"`
	// Size is the size of the file, in bytes.
	Size int64 `json:"size"`
	// Signer identifies the publisher's key, if the server knows it.
	Signer string `json:"signer,omitempty"`
	// Added is when the bundle entered the catalog.
	Added time.Time `json:"added"`
	// By identifies who added the bundle.
	By string `json:"by"`
	// Withdrawn is when the bundle was withdrawn, if it was.
	Withdrawn time.Time `json:"withdrawn,omitzero"`
	// Suspect is set if hosts crashed with the bundle's patch set, but the bundle is not blocked. Only a policy
	// that names the set gets it.
	Suspect bool `json:"suspect,omitempty"`
	// Reason is text that explains State or Suspect.
	Reason   string   `json:"reason,omitempty"`
	Manifest Manifest `json:"manifest"`
	// BootTest summarizes the manifest's evidence. Servers before 0.1.0 omit it.
	BootTest BootTestResult `json:"boot_test,omitempty"`
}

// WithdrawalList summarizes a publisher's signed list of withdrawals that the server accepted.
type WithdrawalList struct {
	// Publisher identifies the key that signed the list.
	Publisher string `json:"publisher"`
	// Counter increases with each version of the publisher's list.
	Counter uint64 `json:"counter"`
	// Digest identifies the list's file.
	Digest Digest `json:"digest"`
	// Withdrawn is the number of bundles in the catalog that the list withdrew.
	Withdrawn int `json:"withdrawn"`
	// Dropped is the number of withdrawn bundles and minimum versions that the previous list has and this one lacks.
	// Hosts no longer enforce them.
	Dropped int `json:"dropped,omitempty"`
}

// BundleKind is the kind of a bundle's payload.
type BundleKind string

// BundleLive is a livepatch kernel module.
const BundleLive BundleKind = "live"

// RebootUrgency is how soon a reboot must follow a live patch. Empty means at any convenient time.
type RebootUrgency string

// The urgencies of a reboot.
const (
	RebootPromptly RebootUrgency = "promptly" // the bug may already have corrupted memory
	RebootRequired RebootUrgency = "required" // no live patch is a complete fix
)

// Manifest is the signed description of a bundle.
type Manifest struct {
	Kind BundleKind `json:"kind"`
	// Name is the name of the patch set, which has one bundle for each kernel.
	Name string `json:"name"`
	// CVEs lists the CVEs that the live patch fixes.
	CVEs   []string      `json:"cves,omitempty"`
	Reboot RebootUrgency `json:"reboot,omitempty"`
	// Kernel is the only kernel that can load the payload.
	Kernel Kernel `json:"kernel"`
	// Module is the name of the payload's kernel module.
	Module string `json:"module"`
	// Size is the size of the payload, in bytes.
	Size int64 `json:"size"`
	// SHA256 is the hash of the payload, in hex.
	SHA256 string `json:"sha256"`
	// Replace is set if the live patch atomically replaces all earlier ones.
	Replace bool `json:"replace"`
	// Functions lists the functions that the live patch replaces.
	Functions []PatchedFunction `json:"functions"`
	// Callbacks lists the live patch's callbacks.
	Callbacks []Callback `json:"callbacks,omitempty"`
	// Modules lists the kernel modules that the live patch changes.
	Modules []PatchedModule `json:"modules,omitempty"`
	// Detached is set if the builder has proven that the module can be unloaded safely.
	Detached bool `json:"detached,omitempty"`
	// Signatures are the kernel module signatures of the payload's copies.
	Signatures [][]byte `json:"signatures,omitempty"`
	// States lists the system states that the live patch declares.
	States []SystemState `json:"states,omitempty"`
	// Waivers lists the builder's checks that the author overrode.
	Waivers []Waiver `json:"waivers,omitempty"`
	// KlpSymbols is the number of symbols that are resolved at load time.
	KlpSymbols int `json:"klp_symbols"`
	// Sources lists the diffs, the oldest first, including those of earlier live patches.
	Sources []Source `json:"sources"`
	// On is the bundle on which this one was built, if any.
	On       Digest        `json:"on,omitempty"`
	Evidence BuildEvidence `json:"evidence"`
	// Created is when the bundle was built.
	Created time.Time `json:"created"`
	// Annexed is set if the file stores Detached and the ledger in an annex to the manifest.
	Annexed bool `json:"annexed,omitempty"`
	// Hashed is set if the publisher signed the manifest's hash. Agents need protocol 4 to read such a bundle.
	Hashed bool `json:"hashed,omitempty"`
}

// PatchedFunction is a function that a live patch replaces.
type PatchedFunction struct {
	// Object is "vmlinux" or the name of a module.
	Object string `json:"object"`
	// Name is the function's symbol.
	Name string `json:"name"`
	// Sympos distinguishes functions with the same name, as klp_func.old_sympos does.
	Sympos int `json:"sympos"`
}

// Callback is a function that the kernel calls when a live patch is applied or reverted.
type Callback struct {
	// Object is "vmlinux" or the name of a module.
	Object string `json:"object"`
	// Kind is the member of struct klp_callbacks.
	Kind string `json:"kind"`
	// Function is the callback's symbol.
	Function string `json:"function"`
	// Source is the file and line that declare the callback.
	Source string `json:"source,omitempty"`
}

// PatchedModule is a kernel module that a live patch changes.
type PatchedModule struct {
	// Name is the module's name.
	Name string `json:"name"`
	// BuildID is the module's GNU build ID, in hex.
	BuildID string `json:"build_id"`
}

// SystemState is a klp_state: a change beyond code, which any replacing live patch must support.
type SystemState struct {
	// ID is klp_state.id.
	ID uint64 `json:"id"`
	// Version is klp_state.version.
	Version uint32 `json:"version"`
}

// Waiver is the author's override of one of the builder's checks.
type Waiver struct {
	// Kind names the check.
	Kind string `json:"kind"`
	// Of names the symbol or file concerned.
	Of string `json:"of"`
	// Reason is the author's justification.
	Reason string `json:"reason"`
	// Source is the file and line that declare the waiver.
	Source string `json:"source,omitempty"`
}

// Source is a diff from which a live patch was built.
type Source struct {
	// Name is the diff's file name.
	Name string `json:"name"`
	// SHA256 is the hash of the diff, in hex.
	SHA256 string `json:"sha256"`
	// Diff is the content of the diff.
	Diff string `json:"diff"`
}

// BuildEvidence records how a bundle was built and tested.
type BuildEvidence struct {
	// Kit names the kernel's build kit, such as "debian:6.1.0-55-amd64".
	Kit string `json:"kit"`
	// Compiler is the compiler's name and version.
	Compiler string `json:"compiler"`
	// Objects lists the object files that were recompiled.
	Objects []string `json:"objects"`
	// Proof is text that describes the comparison with the distribution's kernel.
	Proof []string `json:"proof,omitempty"`
	// BootTest is text that describes the test in a virtual machine. It is empty if none ran.
	BootTest []string `json:"boot_test,omitempty"`
	// BuildMS is the duration of the build, in milliseconds.
	BuildMS int64 `json:"build_ms,omitempty"`
	// NextBoot lists the changed functions that run only at boot, where the patch has no effect.
	NextBoot []string `json:"next_boot,omitempty"`
	// LoadMS is how long the module took to load in the boot test, in milliseconds.
	LoadMS int64 `json:"load_ms,omitempty"`
	// Notes are the builder's remarks, as text.
	Notes []string `json:"notes,omitempty"`
	// Ledger accounts for every difference that the diffs make. Old bundles have none.
	Ledger []Difference `json:"ledger,omitempty"`
	// LivePatching is text that describes the kernel's live patching configuration.
	LivePatching string `json:"live_patching,omitempty"`
	// Risks lists what can go wrong even if the live patch is correct.
	Risks []Risk `json:"risks,omitempty"`
}

// Difference is a difference between the original and the patched object files.
type Difference struct {
	// Object is the path of an object file or a source file. For an export, it is "vmlinux" or a module's name.
	Object string `json:"object"`
	// Kind is "function", "variable", "section", "file" or "export".
	Kind string `json:"kind"`
	// Name is the name of the function, variable or section.
	Name string `json:"name,omitempty"`
	// Fate is "replaced", "carried", "waived" or "left".
	Fate string `json:"fate"`
	// Why is text that explains Fate.
	Why string `json:"why,omitempty"`
	// Diffs names the diffs that cause the difference, if the patch set has several.
	Diffs []string `json:"diffs,omitempty"`
}

// RiskKind is the kind of a risk.
type RiskKind string

// The kinds of risk.
const (
	RiskStuck      RiskKind = "stuck"            // a kernel thread blocks the transition while it runs
	RiskStall      RiskKind = "stall"            // tasks that sleep in the function delay the transition
	RiskUntraced   RiskKind = "untraced-caller"  // ftrace cannot redirect some callers
	RiskHot        RiskKind = "hot"              // the function is hot in a profile
	RiskUnreliable RiskKind = "unreliable-stack" // the kernel lacks reliable stack traces
	RiskStored     RiskKind = "stored"           // the new code may misread data that the old code stored
	RiskSupport    RiskKind = "support"          // the vendor no longer supports the kernel
)

// Risk is something that can go wrong even if the live patch is correct.
type Risk struct {
	Kind RiskKind `json:"kind"`
	// Function is "object:name" if the risk concerns one function.
	Function string `json:"function,omitempty"`
	// Why is text that describes the risk.
	Why string `json:"why"`
}
