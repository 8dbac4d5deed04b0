package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/humanize"
)

// Figures are what a corpus run comes down to.
type Figures struct {
	Files, Alone, Unchanged, Hookless int
	// Built live patches, those that were loaded without an error, and those
	// among them whose functions really were redirected in the guest.
	Built, Loaded, Patching int
	// NextBoot: built, and part of the change is boot code, which has run.
	NextBoot int
	// Warned counts the built patches that need a review.
	Warned int
	// Refused changes, those of them that are only data initialisers or code of
	// boot, load and unload, and those that have such a part, or another layout
	// of a type, beside code.
	Refused, BootOnly, Mixed int
	Errors                   int
}

// Figures counts the results.
func (r *Report) Figures() Figures {
	f := Figures{Files: len(r.Results)}
	for _, x := range r.Results {
		switch x.Outcome {
		case Alone:
			f.Alone++
		case Unchanged:
			f.Unchanged++
		case Hookless:
			f.Hookless++
		case Built:
			f.Built++
			if len(x.Warnings) > 0 {
				f.Warned++
			}
			if len(x.NextBoot) > 0 {
				f.NextBoot++
			}
		case Refused:
			f.Refused++
		}
		if x.BootOnly() {
			f.BootOnly++
		}
		if x.Mixed() {
			f.Mixed++
		}
		if x.Load != nil && x.Load.OK {
			f.Loaded++
			if x.Load.Patching {
				f.Patching++
			}
		}
		if x.Error() != "" {
			f.Errors++
		}
	}
	return f
}

// Compiled files, with or without a difference.
func (f Figures) Compiled() int { return f.Files - f.Alone - f.Hookless }

// Patchable are the compiled files whose objects differ in what runs after boot.
func (f Figures) Patchable() int { return f.Compiled() - f.Unchanged - f.BootOnly }

// BuiltPct is the share of the patchable ones that a live patch was built for, in percent.
func (f Figures) BuiltPct() float64 { return percent(f.Built, f.Patchable()) }

// AllPct is BuiltPct with the files that the kernel builds without entry hooks
// counted as if they had been compiled, in percent.
func (f Figures) AllPct() float64 { return percent(f.Built, f.Patchable()+f.Hookless) }

// CodePct is the share of those whose change is only to code that runs after boot, in percent.
func (f Figures) CodePct() float64 { return percent(f.Built, f.Patchable()-f.Mixed) }

func percent(part, whole int) float64 {
	if whole == 0 {
		return 0
	}
	return 100 * float64(part) / float64(whole)
}

// Text is the figures as benchmark lines.
func (f Figures) Text() string {
	return fmt.Sprintf("bench corpus_files %d count\nbench corpus_compiled %d count\nbench corpus_loaded %d count\n"+
		"bench corpus_built_code_pct %.1f %%\nbench corpus_built_with_hookless_pct %.1f %%\nbench corpus_built_pct %.1f %%\nbench corpus_errors %d count\n", f.Files, f.Compiled(), f.Loaded, f.CodePct(), f.AllPct(), f.BuiltPct(), f.Errors)
}

// Markdown is the report as a page.
func (r *Report) Markdown() string {
	f := r.Figures()
	var b strings.Builder
	fmt.Fprintf(&b, "# Corpus results\n\nThe corpus is Debian's changes from linux-source %s to %s, built file by file as live patches for `%s`.\n\n", r.Before, r.After, r.Kernel)
	fmt.Fprintf(&b, "%d C files of this kernel configuration differ between the two versions. The run covers %d of them (seed %d).\n",
		r.Differing, f.Files, r.Seed)
	if r.NoLoad {
		b.WriteString("Each file's diff is one patch. This run loaded none of them (`-no-load`).\n\n")
	} else {
		b.WriteString("Each file's diff is one patch. Each built module was loaded in QEMU, completed its transition, and was disabled and unloaded.\n" +
			"Any kernel warning counts as an error. Run `make corpus` to repeat the measurement.\n\n")
	}
	fmt.Fprintf(&b, "| outcome | files |\n|---|---:|\n")
	fmt.Fprintf(&b, "| needs other changed files: does not compile alone, or is never called | %d |\n", f.Alone)
	fmt.Fprintf(&b, "| refused before compiling: the file has no ftrace hooks (lib/, kernel/trace) | %d |\n", f.Hookless)
	fmt.Fprintf(&b, "| compiles to unchanged objects | %d |\n", f.Unchanged)
	fmt.Fprintf(&b, "| refused: changes only initializers, or `__init` or `__exit` code | %d |\n", f.BootOnly)
	fmt.Fprintf(&b, "| refused: changes run-time code, with a refusal of class `init`, `data` or `type` | %d |\n", f.Mixed)
	fmt.Fprintf(&b, "| refused for another reason | %d |\n", f.Refused-f.BootOnly-f.Mixed)
	fmt.Fprintf(&b, "| built | %d |\n", f.Built)
	fmt.Fprintf(&b, "| built, with a warning to review | %d |\n", f.Warned)
	fmt.Fprintf(&b, "| built, leaving out changed boot code | %d |\n", f.NextBoot)
	fmt.Fprintf(&b, "| built, then loaded and unloaded in QEMU | %d |\n", f.Loaded)
	fmt.Fprintf(&b, "| built, and every function was redirected in the guest | %d |\n", f.Patching)
	fmt.Fprintf(&b, "| errors | %d |\n\n", f.Errors)
	fmt.Fprintf(&b, "Built: %d of the %d files that change run-time code (%.1f%%).\n"+
		"The share is %.1f%% if files without ftrace hooks are counted, and %.1f%% without the `init`, `data` and `type` refusals.\n"+
		"Patching only the code of those files would apply half a change, so they need a callback or a waiver from the author.\n\n",
		f.Built, f.Patchable(), f.BuiltPct(), f.AllPct(), f.CodePct())
	fmt.Fprintf(&b, "Wall time per build, in seconds: %s.\n", r.times())
	r.writeClasses(&b)
	r.writeFiles(&b)
	return b.String()
}

// times are percentiles of the time to build.
func (r *Report) times() string {
	var ms []int64
	for _, x := range r.Results {
		if x.Outcome == Built {
			ms = append(ms, x.BuildMS)
		}
	}
	if len(ms) == 0 {
		return "no builds"
	}
	slices.Sort(ms)
	at := func(q int) float64 { return float64(ms[(len(ms)-1)*q/100]) / 1000 }
	return fmt.Sprintf("median %.1f, 90th percentile %.1f, maximum %.1f", at(50), at(90), at(100))
}

// writeClasses counts the refusals by what they were for.
func (r *Report) writeClasses(b *strings.Builder) {
	count := map[string]int{}
	for _, x := range r.Results {
		if x.Outcome == Refused {
			count[strings.Join(x.classes(), ", ")]++
		}
	}
	if len(count) == 0 {
		return
	}
	b.WriteString("\n## Refusals by class\n\n| classes | files |\n|---|---:|\n")
	var names []string
	for name := range count {
		names = append(names, name)
	}
	slices.SortFunc(names, func(x, y string) int {
		if count[x] != count[y] {
			return count[y] - count[x]
		}
		return strings.Compare(x, y)
	})
	for _, name := range names {
		fmt.Fprintf(b, "| %s | %d |\n", name, count[name])
	}
}

// writeFiles lists what was not simply built and loaded.
func (r *Report) writeFiles(b *strings.Builder) {
	b.WriteString("\n## Refused and failed files\n\n[Reason codes](../../docs/reference/codes.md) explains the classes. A run writes the full messages to `out/corpus`.\n\n| file | outcome | cause |\n|---|---|---|\n")
	results := slices.Clone(r.Results)
	slices.SortFunc(results, func(x, y Result) int { return strings.Compare(x.File, y.File) })
	for _, x := range results {
		what, why := string(x.Outcome), ""
		switch {
		case x.Error() != "":
			what, why = "error", humanize.FirstLine(x.Error())
		case x.Outcome == Hookless:
			what, why = "refused, no ftrace hooks", "whole file"
		case x.Outcome == Refused:
			var lines []string
			for _, f := range x.Refusals {
				lines = append(lines, fmt.Sprintf("%s: `%s`", f.Class, cmp.Or(f.Symbol, f.Section)))
			}
			if len(lines) > 3 {
				lines = append(lines[:3], fmt.Sprintf("and %d more", len(lines)-3))
			}
			why = strings.Join(lines, "; ")
			if x.BootOnly() {
				what = "refused, boot only"
			}
		default:
			continue
		}
		fmt.Fprintf(b, "| %s | %s | %s |\n", x.File, what, strings.ReplaceAll(why, "|", "\\|"))
	}
	writeWarned(b, results)
	writeNextBoot(b, results)
	writeThreads(b, results)
	writeIdle(b, results)
}

// writeWarned lists the functions that the builder asks to review.
func writeWarned(b *strings.Builder, results []Result) {
	writeFunctions(b, results, func(x Result) (functions []string) {
		for _, w := range x.Warnings {
			functions = append(functions, w.Function)
		}
		slices.Sort(functions)
		return slices.Compact(functions)
	}, "\n## Built with a warning\n\nThese functions have the risk `stored`, so `afloat publish` would hold the fix for review.\n\n")
}

// writeNextBoot lists what was built without a part that only boot could bring.
func writeNextBoot(b *strings.Builder, results []Result) {
	writeFunctions(b, results, func(x Result) []string { return x.NextBoot },
		"\n## Built without boot code\n\nThese `__init` or `__exit` functions of vmlinux changed, but are not in the live patch.\n"+
			"The bundle lists them. The changes take effect when the host boots a fixed kernel.\n\n")
}

// writeThreads lists what was loaded before its target, for the sake of a thread.
func writeThreads(b *strings.Builder, results []Result) {
	writeFunctions(b, results, func(x Result) []string { return x.Threads },
		"\n## Loaded before the target module\n\nA kernel thread of the module never leaves one of these functions, so the transition cannot finish once the thread runs.\n"+
			"The bundle records the risk `stuck`. The module was loaded after the live patch, and unloaded before it.\n\n")
}

// writeFunctions lists the files that have such functions, under a heading, if any has.
func writeFunctions(b *strings.Builder, results []Result, of func(Result) []string, heading string) {
	if !slices.ContainsFunc(results, func(x Result) bool { return len(of(x)) > 0 }) {
		return
	}
	b.WriteString(heading + "| file | functions |\n|---|---|\n")
	for _, x := range results {
		if len(of(x)) > 0 {
			fmt.Fprintf(b, "| %s | `%s` |\n", x.File, strings.Join(of(x), "`, `"))
		}
	}
}

// writeIdle lists what was loaded with no code to redirect in the guest.
func writeIdle(b *strings.Builder, results []Result) {
	b.WriteString("\n## Loaded without the target module\n\nThe guest cannot load these modules, so their live patches were loaded but redirected nothing.\n\n| file | cause |\n|---|---|\n")
	for _, x := range results {
		if x.Load != nil && x.Load.OK && !x.Load.Patching {
			fmt.Fprintf(b, "| %s | %s |\n", x.File, humanize.FirstLine(x.Load.Detail))
		}
	}
}
