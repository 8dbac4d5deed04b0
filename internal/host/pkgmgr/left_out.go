package pkgmgr

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// Refusal is an error that concerns the packages of one attempt, so that others may still go in.
type Refusal struct {
	Code   reason.Code
	Detail string
}

func (r *Refusal) Error() string { return r.Detail }

// Refuse returns a Refusal.
func Refuse(code reason.Code, format string, args ...any) error {
	return &Refusal{code, fmt.Sprintf(format, args...)}
}

// maxDetail limits packages.LeftOut.Detail, in bytes.
const maxDetail = 300

// Leave adds packages to the group that has the same code and detail, or to a new one.
func Leave(all []packages.LeftOut, code reason.Code, detail string, pkgs ...packages.Package) []packages.LeftOut {
	if len(pkgs) == 0 {
		return all
	}
	detail = strings.Join(strings.Fields(detail), " ")
	detail = strings.ToValidUTF8(detail[:min(len(detail), maxDetail)], "")
	i := slices.IndexFunc(all, func(l packages.LeftOut) bool { return l.Code == code && l.Detail == detail })
	if i < 0 {
		return append(all, packages.LeftOut{Packages: slices.Clone(pkgs), Code: code, Detail: detail})
	}
	all[i].Packages = append(slices.Clip(all[i].Packages), pkgs...)
	return all
}

// BySource groups packages by their source package, in the order of first appearance.
func BySource(pkgs []packages.Package, source func(packages.Package) string) (groups [][]packages.Package) {
	index := map[string]int{}
	for _, p := range pkgs {
		i, ok := index[source(p)]
		if !ok {
			i, groups = len(groups), append(groups, nil)
			index[source(p)] = i
		}
		groups[i] = append(groups[i], p)
	}
	return groups
}

// Largest finds the groups of packages that resolve together. A group goes in or stays out as a whole.
//
// resolve returns all that the package manager would install for the given packages, or a Refusal.
// Any other error ends the search. Largest returns resolve's result for the groups that go in, and
// the others with their reasons. It calls resolve once if all go in, and otherwise halves them.
func Largest(groups [][]packages.Package, resolve func([]packages.Package) ([]packages.Package, error)) ([]packages.Package, []packages.LeftOut, error) {
	s := search{groups: groups, resolve: resolve, in: make([]bool, len(groups)), refused: map[int]*Refusal{}, groupOf: map[packages.Package]int{}}
	for i, group := range groups {
		for _, p := range group {
			s.groupOf[p] = i
		}
	}
	if err := s.add(0, len(groups)); err != nil {
		return nil, nil, err
	}
	var left []packages.LeftOut
	for i, group := range groups {
		if !s.in[i] {
			left = Leave(left, s.refused[i].Code, s.refused[i].Detail, group...)
		}
	}
	return s.result, left, nil
}

type search struct {
	groups  [][]packages.Package
	groupOf map[packages.Package]int
	resolve func([]packages.Package) ([]packages.Package, error)
	in      []bool             // the accepted groups
	result  []packages.Package // what they resolve to
	refused map[int]*Refusal
}

// add accepts as many of groups[from:to] as it can.
func (s *search) add(from, to int) error {
	if !slices.Contains(s.in[from:to], false) {
		return nil
	}
	in := slices.Clone(s.in)
	for i := from; i < to; i++ {
		in[i] = true
	}
	var refusal *Refusal
	if err := s.try(in); !errors.As(err, &refusal) {
		return err
	}
	if to-from == 1 {
		s.refused[from] = refusal
		return nil
	}
	middle := (from + to) / 2
	if err := s.add(from, middle); err != nil {
		return err
	}
	return s.add(middle, to)
}

// try accepts the marked groups, together with every group of which they need a package.
func (s *search) try(in []bool) error {
	for needed := ""; ; {
		var pkgs []packages.Package
		for i, group := range s.groups {
			if in[i] {
				pkgs = append(pkgs, group...)
			}
		}
		result, err := s.resolve(pkgs)
		if refusal := (*Refusal)(nil); needed != "" && errors.As(err, &refusal) {
			return Refuse(reason.PackageUnresolved, "needs %s, whose update is left out: %s", needed, refusal.Detail)
		} else if err != nil {
			return err
		}
		needed = ""
		for _, p := range result {
			if i, ok := s.groupOf[p]; ok && !in[i] {
				in[i], needed = true, p.Name
			}
		}
		if needed == "" {
			s.in, s.result = in, result
			return nil
		}
	}
}
