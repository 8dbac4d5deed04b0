// Command secondlook checks live patches that tools/corpus built by another way than the
// builder's: it disassembles each object of the kernel with binutils' objdump, before and
// after the change, and looks for every function that differs in the live patch, where it has
// to be the same, instruction by instruction and reference by reference. Nothing of what the
// builder compares, accounts or links with takes part.
//
// Of each live patch it then renames one function and looks again: that must be found out.
// Not compared are data, and what hangs on a function in other sections, such as alternatives.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/builder/kbuild"
	"github.com/afloat-project/afloat/internal/builder/kit"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "secondlook:", err)
		os.Exit(1)
	}
}

// built is what is taken from the results of tools/corpus.
type built struct {
	File     string   `json:"file"`
	Outcome  string   `json:"outcome"`
	NextBoot []string `json:"next_boot"`
	module   string
}

// tally is what a run found.
type tally struct{ patches, functions, waived, wrong, controls, uncaught int }

func run(ctx context.Context) error {
	name := flag.String("kernel", "debian:6.1.0-47-amd64", "kernel that was patched, debian:RELEASE")
	version := flag.String("after", "6.1.176-1", "source package version that the changes were taken from")
	results := flag.String("results", "", "directory of the corpus results (default: the newest in out/corpus)")
	n := flag.Int("n", 50, "number of live patches to check")
	seed := flag.Uint64("seed", 1, "random seed of the sample")
	flag.Parse()
	ref, err := kit.ParseRef(*name)
	if err != nil {
		return err
	}
	cache, err := kit.UserCache()
	if err != nil {
		return err
	}
	c := &checker{}
	if c.kit, err = cache.Fetch(ctx, ref); err != nil {
		return err
	}
	if c.after, err = cache.SourceTree(ctx, ref, *version); err != nil {
		return err
	}
	tables, err := c.kit.Tables()
	if err != nil {
		return err
	}
	c.looker = newLooker(tables.Kallsyms.All())
	if c.index, err = kbuild.LoadIndex(ctx, c.kit, nil); err != nil {
		return err
	}
	patches, err := choose(*results, *n, *seed)
	if err != nil {
		return err
	}
	for _, p := range patches {
		if err := c.check(ctx, p); err != nil {
			return fmt.Errorf("%s: %w", p.File, err)
		}
	}
	t := c.tally
	fmt.Printf("second look: %d live patches, %d changed functions: %d waived by name, %d missing or different; control: %d of %d removed functions detected\n",
		t.patches, t.functions, t.waived, t.wrong, t.controls-t.uncaught, t.controls)
	if t.wrong+t.uncaught > 0 || t.patches == 0 {
		return errors.New("a changed function is missing from its live patch")
	}
	return nil
}

// newest finds the results of the last run of tools/corpus.
func newest() (string, error) {
	folders, err := filepath.Glob(filepath.Join("out", "corpus", "*", "results"))
	if err != nil {
		return "", err
	}
	var last string
	var at time.Time
	for _, folder := range folders {
		info, err := os.Stat(folder)
		if err != nil {
			return "", err
		}
		if info.ModTime().After(at) {
			last, at = folder, info.ModTime()
		}
	}
	if last == "" {
		return "", errors.New("no results in out/corpus; run \"make corpus CORPUS_SAMPLE=100\" first")
	}
	return last, nil
}

// choose takes some of the built live patches in a folder of results.
func choose(results string, n int, seed uint64) ([]built, error) {
	if results == "" {
		var err error
		if results, err = newest(); err != nil {
			return nil, err
		}
	}
	files, err := filepath.Glob(filepath.Join(results, "*.json"))
	if err != nil {
		return nil, err
	}
	var out []built
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		b := built{module: file[:len(file)-len(".json")] + ".ko"}
		if err := json.Unmarshal(data, &b); err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		if b.Outcome == "built" {
			out = append(out, b)
		}
	}
	rand.New(rand.NewPCG(seed, 0)).Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] })
	return out[:min(n, len(out))], nil
}

type checker struct {
	*looker
	kit   *kit.Kit
	after string // folder of the newer source
	index *kbuild.Index
	tally tally
}

func (c *checker) check(ctx context.Context, b built) error {
	work, err := os.MkdirTemp("", "secondlook-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	changed, names, err := c.compile(ctx, work, b.File)
	if err != nil {
		return err
	}
	patch, err := read(ctx, b.module)
	if err != nil {
		return err
	}
	patch.rename(names)
	c.tally.patches++
	leaveOut := ""
	for _, name := range slices.Sorted(maps.Keys(changed)) {
		for _, f := range changed[name] {
			c.tally.functions++
			switch v := c.find(name, f, patch, b.NextBoot); v {
			case there:
				leaveOut = name
			case waived:
				c.tally.waived++
			default:
				c.tally.wrong++
				fmt.Printf("%s: %s: %s in the live patch: %s\n\tbefore the change: %s\n", b.File, name, v, c.difference(f, patch.functions[name]), f.was)
			}
		}
	}
	fmt.Printf("%s: %d changed functions\n", b.File, len(changed))
	if leaveOut == "" {
		return nil
	}
	return c.control(ctx, work, b, leaveOut, changed[leaveOut])
}

// compile makes the objects that a file changes by the kernel's own commands, and lists
// their functions that differ, and the variants that take
// the place of one.
func (c *checker) compile(ctx context.Context, work, file string) (changed map[string][]function, names map[string]string, err error) {
	text, err := os.ReadFile(filepath.Join(c.after, file))
	if err != nil {
		return nil, nil, err
	}
	files := map[string][]byte{file: text}
	b := &kbuild.Builder{Kit: c.kit, Parallel: 1}
	units, err := c.index.Units(file)
	if err != nil {
		return nil, nil, err
	}
	graph, err := b.LoadIncludes(ctx, c.index, nil)
	if err != nil {
		return nil, nil, err
	}
	reach, err := b.Reach(ctx, c.index, graph, units, work, files, func(string) {})
	if err != nil {
		return nil, nil, err
	}
	pairs, err := b.Compile(ctx, work, slices.Concat(units, reach.Units), files)
	if err != nil {
		return nil, nil, err
	}
	changed, names = map[string][]function{}, map[string]string{}
	for _, p := range pairs {
		before, err := read(ctx, p.Original)
		if err != nil {
			return nil, nil, err
		}
		after, err := read(ctx, p.Patched)
		if err != nil {
			return nil, nil, err
		}
		before.rename(aliases(before))
		variants := clones(before, after)
		maps.Copy(variants, aliases(after))
		maps.Copy(names, variants)
		after.rename(variants)
		for name, functions := range c.changed(before, after) {
			changed[name] = append(changed[name], functions...)
		}
	}
	return changed, names, nil
}

// control looks again at a copy of the live patch in which a function has another name.
func (c *checker) control(ctx context.Context, work string, b built, name string, functions []function) error {
	without := filepath.Join(work, "without.ko")
	symbols, err := read(ctx, b.module)
	if err != nil {
		return err
	}
	args := []string{}
	for _, s := range symbols.symbols {
		if as := s.Name + "=left_out"; plain(s.Name) == name && !slices.Contains(args, as) {
			args = append(args, "--redefine-sym", as)
		}
	}
	if out, err := exec.CommandContext(ctx, "objcopy", append(args, b.module, without)...).CombinedOutput(); err != nil {
		return fmt.Errorf("objcopy: %w: %s", err, out)
	}
	patch, err := read(ctx, without)
	if err != nil {
		return err
	}
	c.tally.controls++
	if c.find(name, functions[0], patch, nil) != missing {
		c.tally.uncaught++
		fmt.Printf("%s: control failed: the removal of %s was not detected\n", b.File, name)
	}
	return nil
}
