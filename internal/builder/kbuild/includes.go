package kbuild

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/afloat-project/afloat/internal/builder/kit"
)

// Includes says which files of a tree may include which others. It errs on
// the side of too many: conditions are not looked at, and a name that several
// search folders have stands for all of those files. What is built into the
// command lines (-include) is included by every source.
type Includes struct {
	Forced []string
	Uses   map[string][]string // file to the files it may include
}

// Names of the include graph in the kit's cache, which change with its format.
const (
	includesFile     = "includes-3.gob.gz"
	includesWithRust = "includes-rust-2.gob.gz"
)

// storedIncludes is the graph on disk: files are numbered by their place in Files.
type storedIncludes struct {
	Forced []string
	Files  []string
	Uses   [][]int // by file
}

// LoadIncludes reads the kit's include graph, or makes it first, which reads
// every source and header of the kernel once, also those that make has to generate.
func (b *Builder) LoadIncludes(ctx context.Context, x *Index, progress func(string)) (*Includes, error) {
	name, err := byHelpers(b.Kit, includesFile, includesWithRust)
	if err != nil {
		return nil, fmt.Errorf("read includes of %s: %w", b.Kit.Ref, err)
	}
	file := filepath.Join(b.Kit.Cache(), name)
	if g, err := readIncludes(file); err == nil {
		return g, nil
	}
	if progress != nil {
		progress("indexing the kernel's #include graph (once per kernel)")
	}
	if err := b.generateSources(ctx, x); err != nil {
		return nil, fmt.Errorf("read includes of %s: %w", b.Kit.Ref, err)
	}
	g, err := scanIncludes(ctx, b.Kit.Source(), x)
	if err != nil {
		return nil, fmt.Errorf("read includes of %s: %w", b.Kit.Ref, err)
	}
	if err := kit.StoreGzip(file, g.stored()); err != nil {
		return nil, fmt.Errorf("read includes of %s: %w", b.Kit.Ref, err)
	}
	return g, nil
}

func (g *Includes) stored() storedIncludes {
	all := map[string]bool{}
	for file, uses := range g.Uses {
		all[file] = true
		for _, u := range uses {
			all[u] = true
		}
	}
	s := storedIncludes{Forced: g.Forced, Files: sortedKeys(all)}
	number := make(map[string]int, len(s.Files))
	for i, file := range s.Files {
		number[file] = i
	}
	for _, file := range s.Files {
		uses := make([]int, len(g.Uses[file]))
		for i, u := range g.Uses[file] {
			uses[i] = number[u]
		}
		s.Uses = append(s.Uses, uses)
	}
	return s
}

func readIncludes(file string) (*Includes, error) {
	var s storedIncludes
	if err := kit.LoadGzip(file, &s); err != nil {
		return nil, err
	}
	if len(s.Files) == 0 || len(s.Uses) != len(s.Files) {
		return nil, errors.New("include graph is incomplete")
	}
	g := &Includes{Forced: s.Forced, Uses: make(map[string][]string, len(s.Files))}
	for i, numbers := range s.Uses {
		uses := make([]string, len(numbers))
		for j, n := range numbers {
			if n < 0 || n >= len(s.Files) {
				return nil, errors.New("include graph refers to unknown files")
			}
			uses[j] = s.Files[n]
		}
		g.Uses[s.Files[i]] = uses
	}
	return g, nil
}

// users maps each file to those that may include it.
type users map[string][]string

func (g *Includes) users() users {
	count, all := make(map[string]int, len(g.Uses)), 0
	for _, uses := range g.Uses {
		for _, u := range uses {
			count[u]++
		}
		all += len(uses)
	}
	up, room := make(users, len(count)), make([]string, all) // in one piece: thousands of small ones take longer
	for u, n := range count {
		up[u], room = room[:0:n], room[n:]
	}
	for user, uses := range g.Uses {
		for _, u := range uses {
			up[u] = append(up[u], user)
		}
	}
	return up
}

// closure is the files and all that may include them, directly or not. It ends early
// where enough says so of one.
func (up users) closure(files []string, enough func(string) bool) map[string]bool {
	seen := set(files)
	for queue := slices.Clone(files); len(queue) > 0; queue = queue[1:] {
		if enough != nil && enough(queue[0]) {
			break
		}
		for _, user := range up[queue[0]] {
			if !seen[user] {
				seen[user] = true
				queue = append(queue, user)
			}
		}
	}
	return seen
}

// reach is the closure of changed files, and of what finds an added one; everything where
// each command includes one of them.
func (g *Includes) reach(up users, changed, finders []string) map[string]bool {
	start := slices.Concat(changed, finders)
	seen := up.closure(start, nil)
	if slices.ContainsFunc(g.Forced, func(f string) bool { return seen[f] }) {
		for f := range g.Uses {
			seen[f] = true
		}
	}
	return seen
}

// scanner follows includes from every source of the index.
type scanner struct {
	root  string
	roots []string        // search folders of all objects
	tree  map[string]bool // every file of the tree

	mu       sync.Mutex
	resolved map[string][]string // include in <> or "" to files under the search folders
}

func scanIncludes(ctx context.Context, root string, x *Index) (*Includes, error) {
	s := &scanner{root: root, resolved: map[string][]string{}}
	var err error
	if s.tree, err = listTree(root); err != nil {
		return nil, err
	}
	g := &Includes{Uses: map[string][]string{}}
	s.roots, g.Forced = searchFolders(x)
	next := slices.Concat(x.Sources(), sortedKeys(x.fixed))
	for seen := set(append(slices.Clone(next), g.Forced...)); len(next) > 0; {
		found, err := s.scan(ctx, next)
		if err != nil {
			return nil, err
		}
		next = nil
		for file, uses := range found {
			g.Uses[file] = uses
			for _, u := range uses {
				if !seen[u] {
					seen[u] = true
					next = append(next, u)
				}
			}
		}
		if len(g.Uses) > 0 && len(found) > 0 {
			for _, f := range g.Forced { // what is forced includes others as well
				if _, done := g.Uses[f]; !done && s.tree[f] {
					next = append(next, f)
				}
			}
		}
	}
	return g, nil
}

func set(names []string) map[string]bool {
	out := make(map[string]bool, len(names))
	for _, n := range names {
		out[n] = true
	}
	return out
}

// listTree names every regular file below root that an include can mean.
func listTree(root string) (map[string]bool, error) {
	files := map[string]bool{}
	err := filepath.WalkDir(root, func(p string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name, err := filepath.Rel(root, p)
		if err != nil {
			return err
		}
		if d.IsDir() && (name == "Documentation" || name == "debian") {
			return filepath.SkipDir
		}
		if d.Type().IsRegular() && !strings.HasSuffix(name, ".o") {
			files[name] = true
		}
		return nil
	})
	return files, err
}

// searchFolders collects -I and -include of all objects.
func searchFolders(x *Index) (roots, forced []string) {
	seen, force := map[string]bool{}, map[string]bool{}
	for _, units := range slices.Concat(slices.Collect(maps.Values(x.units)), slices.Collect(maps.Values(x.fixed))) {
		for _, u := range units {
			for _, f := range searched(u) {
				seen[path.Clean(f)] = true
			}
			command := u.Command()
			for i, arg := range command {
				if arg == "-include" && i+1 < len(command) {
					force[path.Clean(command[i+1])] = true
				}
			}
		}
	}
	return sortedKeys(seen), sortedKeys(force)
}

// searched lists the folders that a unit's compiler looks for headers in, as its command names them.
func searched(u Unit) []string {
	var out []string
	command := u.Command()
	for i, arg := range command {
		switch {
		case strings.HasPrefix(arg, "-I") && len(arg) > 2:
			out = append(out, arg[2:])
		case (arg == "-I" || arg == "-isystem" || arg == "-iquote") && i+1 < len(command):
			out = append(out, command[i+1])
		}
	}
	return out
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// scan reads files and resolves what they include.
func (s *scanner) scan(ctx context.Context, files []string) (map[string][]string, error) {
	out := make(map[string][]string, len(files))
	var mu sync.Mutex
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(runtime.NumCPU())
	for batch := range slices.Chunk(files, 64) {
		group.Go(func() error {
			for _, f := range batch {
				if ctx.Err() != nil {
					return context.Cause(ctx)
				}
				text, err := os.ReadFile(filepath.Join(s.root, f))
				if errors.Is(err, os.ErrNotExist) {
					continue // a source that the build would make first
				}
				if err != nil {
					return err
				}
				uses := s.resolve(f, text)
				mu.Lock()
				out[f] = uses
				mu.Unlock()
			}
			return nil
		})
	}
	return out, group.Wait()
}

// resolve finds the files that a text's include lines may mean.
func (s *scanner) resolve(file string, text []byte) []string {
	var uses []string
	for _, name := range includeNames(text) {
		if near := path.Join(path.Dir(file), name); s.tree[near] {
			uses = append(uses, near)
		}
		uses = append(uses, s.search(name)...)
	}
	slices.Sort(uses)
	return slices.Compact(uses)
}

func (s *scanner) search(name string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if found, done := s.resolved[name]; done {
		return found
	}
	var found []string
	for _, root := range append([]string{"."}, s.roots...) {
		if p := path.Join(root, name); s.tree[p] {
			found = append(found, p)
		}
	}
	slices.Sort(found)
	s.resolved[name] = slices.Compact(found)
	return s.resolved[name]
}

// includeNames lists the names in #include lines. A name that is a macro
// (TRACE_INCLUDE) is left out: those files are included by their name as well.
func includeNames(text []byte) []string {
	var names []string
	for line := range bytes.Lines(text) {
		rest, ok := bytes.CutPrefix(bytes.TrimLeft(line, " \t"), []byte("#"))
		if !ok {
			continue
		}
		if rest, ok = bytes.CutPrefix(bytes.TrimLeft(rest, " \t"), []byte("include")); !ok {
			continue
		}
		rest = bytes.TrimLeft(rest, " \t")
		if len(rest) < 3 || rest[0] != '"' && rest[0] != '<' {
			continue
		}
		end := byte('"')
		if rest[0] == '<' {
			end = '>'
		}
		if n := bytes.IndexByte(rest[1:], end); n > 0 {
			names = append(names, string(rest[1:1+n]))
		}
	}
	return names
}

// CompiledWith returns, sorted, every file that may be part of a translation unit that has the given file.
func (g *Includes) CompiledWith(file string) []string {
	includers := sortedKeys(g.reach(g.users(), []string{file}, nil))
	return sortedKeys(users(g.Uses).closure(slices.Concat(includers, g.Forced), nil))
}
