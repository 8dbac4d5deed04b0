package kit

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/kernel"
)

// Ready returns the name of the finished kit of a running kernel, or "".
func Ready(id kernel.ID, cached []Entry) string {
	if i := slices.IndexFunc(cached, func(e Entry) bool { return e.State == "ready" && e.BuildID == id.BuildID }); i >= 0 {
		return cached[i].Kernel
	}
	return ""
}

// MayHave reports whether the cache seems to have a finished kit of a running kernel. It opens no file.
func (c *Cache) MayHave(id kernel.ID) bool {
	ref, err := ParseRef(NameOf(id, nil))
	if err == nil {
		_, err = os.Lstat(filepath.Join(c.dir(ref), markerFile))
	}
	return err == nil
}

// NameOf returns the name of the cached kit of a running kernel, or else the name to fetch it by.
func NameOf(id kernel.ID, cached []Entry) string {
	if name := Ready(id, cached); name != "" {
		return name
	}
	ref := Ref{Distro: DistroOf(id), Release: id.Release}
	if _, pkg, _ := cve.Upstream(id); ref.Distro == Debian {
		ref.Version = pkg
	} else if ref.Distro == Local && slices.ContainsFunc(cached, func(e Entry) bool { return e.Kernel == ref.String() }) {
		ref.Version = fmt.Sprintf("0-%.12s", cmp.Or(id.BuildID, "unknown")) // another build of the same release
	}
	return ref.String()
}

// DistroOf returns the distribution that has built a kernel, or Local.
func DistroOf(id kernel.ID) string {
	switch {
	case strings.Contains(id.Version, " Debian "):
		return Debian
	case strings.Contains(id.Version, "-Ubuntu "):
		return Ubuntu
	case strings.Contains(id.Release, ".el") && strings.HasSuffix(id.Release, ".x86_64"):
		return RHEL
	}
	return Local
}

// debianCompilers has the compiler of each Debian release, which its backported kernels use too.
var debianCompilers = []struct {
	kernels           *regexp.Regexp
	release, compiler string
}{
	{regexp.MustCompile(`[.+]deb13|\+bpo13`), "13", "gcc-14"},
	{regexp.MustCompile(`^6\.1\.0-\d+-|[.+]deb12|\+bpo-`), "12", "gcc-12"},
	{regexp.MustCompile(`^5\.10\.0-\d+-|[.+]deb11`), "11", "gcc-10"},
}

// CheckCompiler returns an error if a Debian kernel's compiler is not installed. It needs no kit.
func CheckCompiler(id kernel.ID) error {
	for _, c := range debianCompilers {
		if DistroOf(id) != Debian || !c.kernels.MatchString(id.Release) {
			continue
		}
		if _, err := exec.LookPath(c.compiler); err != nil {
			return problem.WithHint(fmt.Errorf("kernel %s needs %s", id.Release, c.compiler), "install it, or run this command on Debian %s", c.release)
		}
		break
	}
	return nil
}

// CheckTools returns an error that names all programs and headers that the kits of some kernels need and this machine lacks.
func CheckTools(ctx context.Context, kernels []kernel.ID) error {
	var tools []tool
	for _, id := range kernels {
		if ref, err := ParseRef(DistroOf(id) + ":" + id.Release); err == nil && ref.Distro != Local {
			tools = append(tools, slices.DeleteFunc(toolsOf(ref), func(t tool) bool { return slices.Contains(tools, t) })...)
		}
	}
	return checkTools(ctx, tools...)
}
