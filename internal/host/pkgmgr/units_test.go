package pkgmgr

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/packages"
)

func named(names string) (pkgs []packages.Package) {
	for name := range strings.FieldsSeq(names) {
		pkgs = append(pkgs, packages.Package{Name: name, Version: "2"})
	}
	return pkgs
}

// divided reads needs such as "a>b". A package's source is its first letter, and one in capitals is new.
func divided(names, edges string) (t Transaction) {
	for _, p := range named(names) {
		c := Change{Package: p, Source: p.Name[:1], Space: int64(len(p.Name))}
		if p.Name == strings.ToLower(p.Name) {
			c.Old = "1"
		}
		t.Changes, t.Space = append(t.Changes, c), t.Space+c.Space
	}
	needs := map[packages.Package][]packages.Package{}
	for edge := range strings.FieldsSeq(edges) {
		pair := named(strings.Replace(edge, ">", " ", 1))
		needs[pair[0]] = append(needs[pair[0]], pair[1])
	}
	t.Divide(needs)
	return t
}

func describe(t Transaction) string {
	var words []string
	for i, u := range t.Units {
		var names []string
		for _, c := range t.Part([]int{i}).Changes {
			names = append(names, c.Name)
		}
		words = append(words, strings.Join(names, "+")+strings.TrimSuffix(fmt.Sprint(u.Needs), "[]"))
	}
	for _, l := range t.LeftOut {
		words = append(words, fmt.Sprint(l.Code, l.Packages))
	}
	return strings.Join(words, " ")
}

func TestDivide(t *testing.T) {
	for _, c := range [][3]string{
		{"a1 b a2", "", "a1+a2 b"},
		{"a b c", "a>b b>c a>absent", "c b[0] a[1]"},
		{"a1 a2 b c d", "a1>b b>c c>a2 d>b", "a1+a2+b+c d[0]"},
		{"a b N M", "a>N N>M a>M M>b", "b a+N+M[0]"},
		{"a b N M", "a>N b>N N>M", "N+M a[0] b[0]"},
		{"a K", "", "a K"},
	} {
		if got := describe(divided(c[0], c[1])); got != c[2] {
			t.Errorf("%s with %s: got %s, want %s", c[0], c[1], got, c[2])
		}
	}
}

func TestReduce(t *testing.T) {
	all, wanted := divided("a bbbb c d e N", "a>bbbb a>N bbbb>N c>d"), named("a bbbb c e")
	for room, want := range map[int64]string{
		9: "N bbbb[0] a[0 1] d c[3] e",
		5: "d c[0] e package-no-space[a=2 bbbb=2]",
		0: "package-no-space[a=2 c=2 e=2 bbbb=2]",
	} {
		got, err := all.Reduce(wanted, func(part Transaction) error {
			if part.Space > room {
				return Refuse(reason.PackageNoSpace, "full")
			}
			return nil
		})
		if err != nil || describe(got) != want {
			t.Errorf("room for %d: got %s (%v), want %s", room, describe(got), err, want)
		}
	}
}

func TestLargest(t *testing.T) {
	calls := 0
	resolve := func(pkgs []packages.Package) ([]packages.Package, error) {
		calls++
		has := func(name string) bool { return slices.Contains(pkgs, named(name)[0]) }
		switch {
		case has("locked"):
			return nil, errors.ErrUnsupported
		case has("b-bad"):
			return nil, Refuse(reason.PackageRemoves, "would remove x")
		case has("a") && !has("b-lib"):
			return append(pkgs, named("b-lib")...), nil
		}
		return pkgs, nil
	}
	largest := func(names string) string {
		got, left, err := Largest(BySource(named(names), func(p packages.Package) string { return p.Name[:1] }), resolve)
		return fmt.Sprint(got, describe(Transaction{LeftOut: left}), errors.Is(err, errors.ErrUnsupported))
	}
	if got := largest("a b-lib c"); got != "[a=2 b-lib=2 c=2]false" || calls != 1 {
		t.Errorf("got %s after %d calls", got, calls)
	}
	for names, want := range map[string]string{
		"a b-lib c b-bad d": "[c=2 d=2]package-unresolved[a=2] package-removes[b-lib=2 b-bad=2]false",
		"a locked":          "[]true",
		"":                  "[]false",
	} {
		if got := largest(names); got != want {
			t.Errorf("%s: got %s, want %s", names, got, want)
		}
	}
}
