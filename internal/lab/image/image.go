// Package image makes the disk that the lab's full guests start from: a Debian
// with systemd, GRUB, two kernels and a small web service. It is made once; each
// guest writes to a layer of its own above it. It also makes the root directory of container hosts.
package image

import (
	"cmp"
	"context"
	"crypto/sha256"
	_ "embed"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/builder/kit"
	"github.com/afloat-project/afloat/internal/lab"
)

var (
	//go:embed common.sh
	commonFunctions string
	//go:embed build.sh
	buildSteps string

	buildScript = commonFunctions + buildSteps
)

// Pair is the two kernels of a guest: it boots Old unless told otherwise, and New is Debian's next.
type Pair struct{ Old, New kit.Offer }

// ErrNoNext says that the archive has no kernel after the one that was asked for.
var ErrNoNext = errors.New("the archive has no later kernel of this flavour and series")

// Choose finds a kernel and the one that follows it among what the archive offers, oldest first.
// Without a kernel it takes the newest two of Debian's 6.1.0-N-amd64.
func Choose(offers []kit.Offer, old string) (Pair, error) {
	return choose(offers, old, "6.1")
}

func choose(offers []kit.Offer, old, defaultSeries string) (Pair, error) {
	ref, err := kit.ParseRef(cmp.Or(old, "debian:"+defaultSeries+".0-0-amd64"))
	if err != nil {
		return Pair{}, err
	}
	var same []kit.Offer
	var have []kit.Ref
	for _, o := range offers {
		if o.Ref.Flavour() == ref.Flavour() && o.Ref.Series() == ref.Series() {
			same, have = append(same, o), append(have, o.Ref)
		}
	}
	at := len(same) - 2
	if old != "" {
		at = slices.IndexFunc(same, func(o kit.Offer) bool { return o.Ref.Release == ref.Release })
		if at < 0 {
			return Pair{}, &kit.NotInArchiveError{Ref: ref, What: ref.Release, Have: have}
		}
	}
	if at < 0 || at+1 >= len(same) {
		return Pair{}, fmt.Errorf("find the kernel after %s: %w", cmp.Or(old, "the newest"), ErrNoNext)
	}
	return Pair{Old: same[at], New: same[at+1]}, nil
}

// Spec is what somebody wants of an image.
type Spec struct {
	Kernel   string   // that its guests boot: debian:6.1.0-55-amd64, or "" for the newest but one
	Packages []string // of Debian's, besides those that every image has
	Release  Release  // the zero value means the release of this machine
}

// Get returns the path of such an image, and its kernels. It lies in the cache, and is made if it is not there.
func (s Spec) Get(ctx context.Context, cache *kit.Cache, notify func(line string)) (path string, p Pair, err error) {
	dir := filepath.Join(cache.Dir, "images")
	r, err := s.recipe(ctx, cache, dir)
	if err != nil {
		return "", Pair{}, err
	}
	path, err = r.get(ctx, dir, notify)
	return path, r.kernels, err
}

func (s Spec) recipe(ctx context.Context, cache *kit.Cache, dir string) (recipe, error) {
	if s.Release != (Release{}) {
		return s.ofRelease(ctx, cache, dir)
	}
	offers, err := kit.Available(ctx)
	if err != nil {
		return recipe{}, err
	}
	p, err := Choose(offers, s.Kernel)
	return recipe{kernels: p, packages: s.Packages}, err
}

// recipe is all that an image is made from, besides the script.
type recipe struct {
	kernels  Pair
	packages []string
	// Both are empty for this machine's release and package lists.
	codename, aptConfig string
}

// script returns the build script, with the recipe's release in place of this machine's.
func (r recipe) script() string {
	if r.codename == "" {
		return buildScript
	}
	release := fmt.Sprintf("VERSION_CODENAME=%s\nexport APT_CONFIG='%s'", r.codename, strings.ReplaceAll(r.aptConfig, "'", `'\''`))
	return strings.Replace(buildScript, ". /etc/os-release", release, 1)
}

// arguments of the script.
func (r recipe) arguments() []string {
	args := []string{afterCommas(r.packages)}
	for _, k := range []kit.Offer{r.kernels.Old, r.kernels.New} {
		args = append(args, k.Ref.Release+"="+k.Package)
	}
	return args
}

// afterCommas returns the packages as the scripts append them to their own lists.
func afterCommas(packages []string) string {
	return strings.Join(append([]string{""}, packages...), ",")
}

// path names the image after all that it is made from.
func (r recipe) path(dir string) string {
	sum := sha256.Sum256([]byte(strings.Join(r.arguments(), " ") + "\x00" + r.script()))
	return filepath.Join(dir, "debian-"+hex.EncodeToString(sum[:6])+".img")
}

// ErrNotRoot says that somebody without the right to make an image asked for a new one.
var ErrNotRoot = errors.New("building the disk image for full guests requires root (first time only)")

// get returns the path of the image in folder dir, once it is there.
func (r recipe) get(ctx context.Context, dir string, notify func(line string)) (string, error) {
	what := fmt.Sprintf("the disk image for full guests, with %s and %s", r.kernels.Old.Ref.Release, r.kernels.New.Ref.Release)
	return cached(ctx, r.path(dir), what, r.script(), r.arguments(), notify)
}

// cached returns path, after running a build script if nothing is there yet.
func cached(ctx context.Context, path, what, script string, args []string, notify func(line string)) (string, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return "", fmt.Errorf("build image: %w", err)
	}
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	if os.Geteuid() != 0 {
		return "", ErrNotRoot
	}
	unlock, err := kit.Lock(ctx, path+".lock")
	if err != nil {
		return "", fmt.Errorf("build image: %w", err)
	}
	defer unlock()
	if _, err := os.Stat(path); err == nil { // another process made it meanwhile
		return path, nil
	}
	notify("building " + what + " (takes a few minutes, first time only)")
	start := time.Now()
	if err := build(ctx, path, script, args); err != nil {
		return "", fmt.Errorf("build image: %w", err)
	}
	notify(fmt.Sprintf("built %s in %.0f s", path, time.Since(start).Seconds()))
	return path, nil
}

func build(ctx context.Context, path, script string, args []string) error {
	if _, err := lab.Lookup("mmdebstrap"); err != nil {
		return err
	}
	work, err := os.MkdirTemp(filepath.Dir(path), "making-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	half := filepath.Join(work, "image")
	args = append([]string{"-c", script, "build.sh", half, filepath.Join(work, "files")}, args...)
	cmd := exec.CommandContext(ctx, "bash", args...)
	cmd.Env = append(os.Environ(), "LC_ALL=C.UTF-8", "PATH="+os.Getenv("PATH")+":/usr/sbin:/sbin")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: ...%s", err, out[max(0, len(out)-2000):])
	}
	return os.Rename(half, path)
}
