package kbuild

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"
)

// maxNames bounds how many names are followed. What changes more than that is looked
// for in everything that includes it.
const maxNames = 400

// follower finds who uses what a patch changes in files that others include, by the names
// of macros, inline functions and types: one that only adds a function concerns nobody who
// does not name it. It errs on the side of too many, see chunk.defines and hunt.
type follower struct {
	source string            // the kernel's tree
	files  map[string][]byte // patched
	jobs   int               // files looked at at once
	names  map[string]effect // changed, or made of what is changed
	fresh  map[string]effect // those of them that were not looked for yet
	anyone map[string]bool   // files that may concern whoever includes them
	joins  *joins            // what macros make names of
}

// effect is what a change of something does to those who name it.
type effect int

const (
	inCode effect = iota + 1 // a function does something else: no type, constant or prototype differs by it
	inAll
)

// narrow leaves those of the units whose sources use what the patch changes.
func (b *Builder) narrow(g *Includes, up users, files map[string][]byte, units []Unit) ([]Unit, error) {
	f := &follower{source: b.Kit.Source(), files: files, jobs: b.Jobs(),
		names: map[string]effect{}, fresh: map[string]effect{}, anyone: map[string]bool{}, joins: newJoins()}
	for file := range files {
		if len(up[file]) > 0 || filepath.Ext(file) != ".c" {
			if err := f.change(file); err != nil {
				return nil, err
			}
		}
	}
	sources := make([]string, len(units))
	for i, u := range units {
		sources[i] = filepath.Clean(u.Source)
	}
	if err := f.follow(g.includedBy(sources), sources); err != nil {
		return nil, err
	}
	if len(f.names) > maxNames {
		return units, nil
	}
	use, err := f.users(sources)
	if err != nil {
		return nil, err
	}
	concerned := up.closure(sortedKeys(f.anyone), nil)
	return slices.DeleteFunc(slices.Clone(units), func(u Unit) bool {
		source := filepath.Clean(u.Source)
		return !concerned[source] && files[source] == nil && !use[source]
	}), nil
}

// includedBy lists all that sources may include, and what each command includes.
func (g *Includes) includedBy(sources []string) []string {
	down := users(g.Uses)
	all := down.closure(slices.Concat(sources, g.Forced), nil)
	included := map[string]bool{}
	for f := range all {
		for _, u := range g.Uses[f] {
			included[u] = true
		}
	}
	for _, f := range g.Forced {
		included[f] = true
	}
	return sortedKeys(included)
}

// change notes what the patch changes in a file: each piece that is not there before and after.
func (f *follower) change(file string) error {
	original, err := os.ReadFile(filepath.Join(f.source, file))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	was, is := chunks(string(original)), chunks(string(f.files[file]))
	texts := func(of []chunk) (out []string) {
		for _, c := range of {
			out = append(out, strings.Join(c.words, " "))
		}
		return out
	}
	changed := func(c chunk, other []chunk) effect {
		if head := c.head(); head != nil && slices.ContainsFunc(other, func(o chunk) bool { return slices.Equal(o.head(), head) }) {
			return inCode
		}
		return inAll
	}
	kept := keptLines(texts(was), texts(is))
	for i, c := range is {
		if kept[i] == 0 {
			f.add(file, c, changed(c, was))
		}
	}
	for i, c := range was {
		if !slices.Contains(kept, i+1) {
			f.add(file, c, changed(c, is))
		}
	}
	return nil
}

// add follows the names that a piece of a file defines.
func (f *follower) add(file string, c chunk, e effect) {
	names, ok := c.defines()
	if !ok {
		f.anyone[file] = true
	}
	for _, n := range names {
		if f.names[n] < e {
			f.names[n], f.fresh[n] = e, e
		}
	}
}

// follow adds what is made of changed names in included files, until there is no more.
func (f *follower) follow(included, sources []string) error {
	if len(f.fresh) == 0 {
		return nil
	}
	of := func(included bool) func(_, text string) func() {
		return func(_, text string) func() {
			macros, aliases := macrosOf(text)
			return func() { f.joins.add(macros, aliases, included) }
		}
	}
	err := errors.Join(f.each(included, of(true)), f.each(sources, of(false)))
	f.joins.settle()
	for err == nil && len(f.fresh) > 0 && len(f.names) <= maxNames {
		all := newHunt(sortedKeys(f.fresh), f.joins)
		maps.DeleteFunc(f.fresh, func(_ string, e effect) bool { return e == inCode })
		types := newHunt(sortedKeys(f.fresh), f.joins)
		f.fresh = map[string]effect{}
		err = f.each(included, func(file, text string) func() {
			if !all.in(text) {
				return nil
			}
			var using []func()
			for _, c := range chunks(text) {
				if e := c.effect(all, types); e > 0 {
					using = append(using, func() { f.add(file, c, e) })
				}
			}
			return func() {
				for _, add := range using {
					add()
				}
			}
		})
	}
	return err
}

// effect is what a chunk passes on of what it names; 0 for nothing. types looks for
// names that may change more than what functions do.
func (c chunk) effect(all, types *hunt) effect {
	head := c.head()
	switch {
	case !all.among(c.words):
		return 0
	case head != nil && !types.among(head), head == nil && !types.among(c.words):
		if c.declares() {
			return 0
		}
		return inCode
	}
	return inAll
}

// users lists the sources that use one of the names.
func (f *follower) users(sources []string) (map[string]bool, error) {
	use := map[string]bool{}
	if len(f.names) == 0 {
		return use, nil
	}
	h := newHunt(sortedKeys(f.names), f.joins)
	return use, f.each(sources, func(source, text string) func() {
		if !h.in(text) || !h.among(words(text)) && !slices.ContainsFunc(chunks(text), func(c chunk) bool { return h.among(c.words) }) {
			return nil
		}
		return func() { use[source] = true }
	})
}

// each looks at the text of files, before and after the patch, several at once. What look
// returns is done one after the other.
func (f *follower) each(files []string, look func(file, text string) func()) error {
	var group errgroup.Group
	var mu sync.Mutex
	group.SetLimit(f.jobs)
	for _, file := range files {
		group.Go(func() error {
			text, err := os.ReadFile(filepath.Join(f.source, file))
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
			if patched := f.files[file]; patched != nil {
				text = slices.Concat(text, []byte("\n"), patched)
			}
			if do := look(file, string(text)); do != nil {
				mu.Lock()
				defer mu.Unlock()
				do()
			}
			return nil
		})
	}
	return group.Wait()
}

func afterBlanks(s string) string {
	at := 0
	for at < len(s) && (s[at] == ' ' || s[at] == '\t') {
		at++
	}
	return s[at:]
}

// wordAt is how long the word is that a text begins with.
func wordAt(s string) int {
	n := 0
	for n < len(s) && isWord(s[n]) {
		n++
	}
	return n
}
