package pkgdb

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/model/packages"
)

func TestRelations(t *testing.T) {
	const others = "plugin\t\tweb-abi\t\t\ntheme\t\t\t\tweb\nmanual\t\t\t\t\nshell\t\t\t\t\neditor\t\tlibc\t\t\n"
	for format, text := range map[packages.Format]string{
		packages.Deb: "web\tweb-abi (= 1)\t,libc:any (>= 1:2), absent | mta,shell\tmanual\t\nlibc\t\t,,\t\t\npostfix\tmta\t,web,\t\t\n",
		packages.RPM: "web\tweb-abi,\tlibc.so.6()(64bit),(absent or mta(x86-64)),/bin/sh,\tmanual,\t\nlibc\tlibc.so.6()(64bit),\t\t\t\npostfix\tmta(x86-64),\tweb,\t\t\n",
	} {
		ask := func(_ context.Context, _ string, args ...string) (string, error) {
			if slices.Contains(args, "--file") {
				return "shell\n", nil
			}
			return text + others, nil
		}
		r, err := Database{Format: format, Ask: ask}.Relations(t.Context())
		if got := strings.Join(r.Closure([]string{"web"}), " "); err != nil || got != "libc postfix shell web" {
			t.Errorf("%s: web needs %s (%v)", format, got, err)
		}
		if got := strings.Join(r.Plugins([]string{"web"}), " "); got != "manual postfix plugin theme" {
			t.Errorf("%s: the plugins of web are %s", format, got)
		}
	}
}

func TestRelationsOfThisHost(t *testing.T) {
	d := Database{Root: "/", Format: FormatOf("/"), Ask: boot.Here}
	if d.Format != packages.Deb || testing.Short() {
		t.Skip("needs Debian")
	}
	r, err := d.Relations(t.Context())
	if needs := r.Closure([]string{"apt"}); err != nil || !slices.Contains(needs, "libc6") || slices.Contains(needs, "git") {
		t.Errorf("apt needs %v (%v)", needs, err)
	}
}
