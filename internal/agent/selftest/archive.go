package selftest

import (
	"bytes"
	"compress/gzip"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/model/packages"
)

const (
	archiveDir = workDir + "/archive"
	// fileTime is the time of all files in the package. It does not change, so that systemd needs no reload.
	fileTime = 1700000000
)

// archive is the local package source of the test. The agent writes its packages and its index
// itself, because a host need not have rpmbuild or createrepo_c.
type archive struct {
	format packages.Format
	arch   string
	// tool installs and removes single packages, the latter with the arguments erase.
	tool  string
	erase []string
	// confined are the programs that must see only this source, and options are what they need for that.
	confined, options []string
	build             func(version int, files []file) []byte
	// index returns the files that offer the last of some packages, by path. The first package is version 1.
	index func(built [][]byte) map[string][]byte
}

func archiveOf(format packages.Format) archive {
	if format == packages.Deb {
		return archive{format, "all", "dpkg", []string{"--force-remove-reinstreq", "--purge"},
			[]string{"apt-get", "apt-cache"}, []string{"-c=" + aptConfig}, buildDeb, indexDebs}
	}
	return archive{format, "noarch", "rpm", []string{"--erase", "--allmatches"},
		[]string{"dnf"}, dnfOptions, buildRPM, indexRPMs}
}

func fileName(version int, format packages.Format) string {
	return packageName + "-" + packageVersion(version) + "." + string(format)
}

func (a archive) path(version int) string {
	return filepath.Join(archiveDir, fileName(version, a.format))
}

// files returns all files of the archive when its newest version is the given one, by path.
func (a archive) files(newest int, program string) map[string][]byte {
	var built [][]byte
	for version := firstVersion; version <= newest; version++ {
		built = append(built, a.build(version, contents(version, program)))
	}
	files := a.index(built)
	for i, data := range built {
		files[a.path(firstVersion+i)] = data
	}
	return files
}

// publish makes a version the newest of the archive.
func (a archive) publish(version int) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	for path, data := range a.files(version, program) {
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		if err := safefile.WriteFile(path, data, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// confine adds the archive's options to a command of the package manager. They come first, so the agent's own override them.
func (a archive) confine(argv []string) []string {
	i := slices.IndexFunc(argv, func(word string) bool { return slices.Contains(a.confined, word) })
	if i < 0 {
		return argv
	}
	return slices.Concat(argv[:i+1], a.options, argv[i+1:])
}

// installed reports whether the package database has the test package, in any state.
func (a archive) installed(ctx context.Context) bool {
	// Both programs fail if they do not know the package.
	if a.format == packages.Deb {
		state, _ := boot.Here(ctx, "dpkg-query", "--show", "--showformat", "${Status}", packageName)
		return state != "" && !strings.HasPrefix(state, "unknown ok not-installed")
	}
	_, err := boot.PackageManager(ctx, "rpm", "--query", packageName)
	return err == nil
}

func compress(data []byte) []byte {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, _ = w.Write(data) // writing to memory does not fail
	_ = w.Close()
	return b.Bytes()
}
