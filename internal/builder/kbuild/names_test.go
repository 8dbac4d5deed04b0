package kbuild

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/builder/kit/kittest"
)

// Of the thousands that include a common header, only those sources are looked at that may
// use what changes in it.
func TestNarrowOnARealKernel(t *testing.T) {
	k := kittest.Open(t, "debian:6.1.0-47-amd64")
	b := &Builder{Kit: k}
	x, err := LoadIndex(t.Context(), k, nil)
	if err != nil {
		t.Fatal(err)
	}
	g, err := b.LoadIncludes(t.Context(), x, nil)
	if err != nil {
		t.Fatal(err)
	}
	up := g.users()
	const devices, routes = "include/linux/inetdevice.h", "include/net/ip_fib.h"
	for name, tt := range map[string]struct {
		header, old, with string
		want              []string // at least
	}{
		"an inline function more":                             {devices, "static inline bool inet_ifa_match(", "static inline int afloat_answer(void)\n{\n\treturn 42;\n}\n\nstatic inline bool inet_ifa_match(", nil},
		"a changed inline function":                           {devices, "return !((addr^", "return ifa && !((addr^", []string{"net/ipv4/devinet.c"}},
		"a changed macro":                                     {devices, "#define in_dev_hold(idev)   refcount_inc(", "#define in_dev_hold(idev)   (void)refcount_inc(", []string{"net/ipv4/devinet.c", "net/ipv4/igmp.c"}},
		"a macro that joins a word":                           {devices, "#define IN_DEV_FORWARD(in_dev)\t\tIN_DEV_CONF_GET((in_dev), FORWARDING)", "#define IN_DEV_FORWARD(in_dev)\t\t!IN_DEV_CONF_GET((in_dev), FORWARDING)", []string{"net/ipv4/route.c"}},
		"a macro used by an inline function of a common name": {routes, "#define FIB_TABLE_HASHSZ 2", "#define FIB_TABLE_HASHSZ 4", []string{"net/ipv4/fib_frontend.c", "net/ipv4/fib_rules.c"}},
	} {
		original, err := os.ReadFile(filepath.Join(k.Source(), tt.header))
		if err != nil {
			t.Fatal(err)
		}
		text := strings.Replace(string(original), tt.old, tt.with, 1)
		if text == string(original) {
			t.Errorf("%s: the header has no %q", name, tt.old)
			continue
		}
		files := map[string][]byte{tt.header: []byte(text)}
		units, err := b.narrow(g, up, files, candidates(x.units, g.reach(up, []string{tt.header}, nil), nil))
		if err != nil {
			t.Fatal(err)
		}
		if len(units) > 40 {
			t.Errorf("%s: %d sources are looked at", name, len(units))
		}
		for _, source := range tt.want {
			if !slices.ContainsFunc(units, func(u Unit) bool { return u.Source == source }) {
				t.Errorf("%s: %s is not looked at", name, source)
			}
		}
	}
}
