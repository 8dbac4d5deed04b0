package cve

import (
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/model/kernel"
)

// Scanners look advisories up by source package, but report them, and match VEX statements, by
// binary package. So a statement names the binary packages that Debian builds from the source "linux".

// debianRelease splits a kernel release into its ABI (6.1.0-47 or 6.12.48+deb13), series and flavour.
var debianRelease = lazy.Regexp(`^(([0-9]+\.[0-9]+)[^-]*(?:-[0-9][^-]*)?)-(.+)$`)

// compilers maps a kernel series to the package that its headers depend on. Later series have none.
var compilers = map[string]string{"5.10": "linux-compiler-gcc-10-x86", "6.1": "linux-compiler-gcc-12-x86"}

// toolPackages hold user-space programs from the kernel's tools directory.
var toolPackages = []string{"linux-perf", "linux-cpupower", "libcpupower1", "libcpupower-dev", "hyperv-daemons", "rtla"}

func debianProducts(version string, names ...string) (products []Product) {
	for _, name := range names {
		products = append(products, Product{"pkg:deb/debian/" + purlVersion(name) + "@" + purlVersion(version)})
	}
	return products
}

// ownProducts returns the packages that belong to one flavour of a kernel.
func ownProducts(id kernel.ID) []Product {
	_, version, _ := Upstream(id)
	if version == "" {
		return []Product{{"pkg:generic/linux@" + purlVersion(id.Release)}}
	}
	image := "linux-image-" + id.Release
	return debianProducts(version, image, image+"-unsigned", image+"-dbg", "linux-headers-"+id.Release)
}

// sharedProducts returns the packages that all flavours of a Debian package version have in common.
func sharedProducts(id kernel.ID, version string) []Product {
	names := []string{"linux", "linux-libc-dev", "linux-source", "linux-doc"}
	if m := debianRelease().FindStringSubmatch(id.Release); m != nil {
		abi, series := m[1], m[2]
		names = append(names, "linux-headers-"+abi+"-common", "linux-headers-"+abi+"-common-rt", "linux-kbuild-"+series, "linux-kbuild-"+abi,
			"linux-source-"+series, "linux-doc-"+series, "linux-config-"+series)
		if compiler := compilers[series]; compiler != "" && strings.HasSuffix(m[3], "amd64") {
			names = append(names, compiler)
		}
	}
	return debianProducts(version, names...)
}

// sparesTools reports whether a CVE is known to be outside the user-space tools.
func (d *Data) sparesTools(id ID) bool {
	r, _ := d.Find(id)
	return len(r.Files) > 0 && !slices.ContainsFunc(r.Files, func(f string) bool {
		return strings.HasPrefix(f, "tools/") && !strings.HasPrefix(f, "tools/testing/")
	})
}

// statements returns the statements about one kernel. Packages that it shares with other flavours
// in the fleet are judged by all of them, once, after the first flavour.
func (d *Data) statements(same, all []Group) (out []Statement) {
	id := same[0].Kernel
	own := ownProducts(id)
	_, version, _ := Upstream(id)
	flavours := ByKernel(slices.DeleteFunc(slices.Clone(all), func(g Group) bool {
		_, other, _ := Upstream(g.Kernel)
		return version == "" || other != version
	}))
	if len(flavours) != 1 {
		for _, row := range d.Judge(same) {
			out = append(out, row.statement(own))
		}
		own = nil
	}
	if len(flavours) == 0 || flavours[0][0].Kernel != id {
		return out
	}
	products := slices.Concat(own, sharedProducts(id, version))
	withTools := slices.Concat(products, debianProducts(version, toolPackages...))
	for _, row := range d.Judge(slices.Concat(flavours...)) {
		if d.sparesTools(row.ID) {
			out = append(out, row.statement(withTools))
		} else {
			out = append(out, row.statement(products))
		}
	}
	return out
}
