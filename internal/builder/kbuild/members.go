package kbuild

import (
	"context"
	"path"
	"slices"
	"strings"
)

// Members says what sources and headers become part of: the names of modules, "vmlinux"
// for the kernel itself, nothing for a file that no object of this kernel is made from. A
// header belongs to all that may include it.
func (b *Builder) Members(ctx context.Context, files []string, progress func(string)) (map[string][]string, error) {
	x, err := LoadIndex(ctx, b.Kit, progress)
	if err != nil {
		return nil, err
	}
	g, err := b.LoadIncludes(ctx, x, progress)
	if err != nil {
		return nil, err
	}
	up, out := g.users(), make(map[string][]string, len(files))
	for _, file := range files {
		if err := ctx.Err(); err != nil {
			return nil, context.Cause(ctx)
		}
		out[file] = x.members(g, up, path.Clean(file))
	}
	return out, nil
}

// members follows who includes the file, until the kernel itself does.
func (x *Index) members(g *Includes, up users, file string) []string {
	var in []string
	up.closure([]string{file}, func(f string) bool {
		if slices.Contains(g.Forced, f) {
			in = append(in, "vmlinux")
		}
		for _, of := range []map[string][]Unit{x.units, x.fixed} {
			for _, u := range of[f] {
				in = append(in, strings.Split(u.Target(), ":")...) // several modules may have the object
			}
		}
		return slices.Contains(in, "vmlinux")
	})
	if slices.Contains(in, "vmlinux") {
		return []string{"vmlinux"}
	}
	slices.Sort(in)
	return slices.Compact(in)
}
