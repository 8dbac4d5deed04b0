// Package export wraps a bundle in a .deb or .rpm package, which afloat-agent loads without a server.
package export

import (
	"bytes"
	"cmp"
	_ "embed" // for the scripts
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/goreleaser/nfpm/v2"
	"github.com/goreleaser/nfpm/v2/deb"
	"github.com/goreleaser/nfpm/v2/files"
	"github.com/goreleaser/nfpm/v2/rpm"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
)

var (
	//go:embed postinst.sh
	postinst string
	//go:embed postrm.sh
	postrm string

	packagers = map[string]nfpm.Packager{"deb": deb.Default, "rpm": rpm.DefaultRPM}

	// safeRelease matches a kernel release that is safe in a path and in the scripts.
	safeRelease = lazy.Regexp(`^[0-9][A-Za-z0-9._+~-]{0,63}$`)
	notInName   = regexp.MustCompile(`[^a-z0-9.+-]`)
)

// dropIn lets the agent's service start on a host that has not joined a server.
const dropIn = "[Unit]\nConditionPathExists=\n"

// Options describe the package apart from its bundle.
type Options struct {
	Format     string // deb or rpm
	Revision   int
	Maintainer string
}

// Package is a finished package.
type Package struct {
	Name, Version, FileName string
	Data                    []byte
}

// Validate returns an error for options that no package can have.
func (o Options) Validate() error {
	switch {
	case packagers[o.Format] == nil:
		return fmt.Errorf("invalid format %q: expected deb or rpm", o.Format)
	case o.Revision < 1:
		return fmt.Errorf("invalid revision %d: expected 1 or more", o.Revision)
	case strings.TrimSpace(o.Maintainer) == "" || strings.ContainsFunc(o.Maintainer, unicode.IsControl):
		return fmt.Errorf("invalid maintainer %q: expected one line, such as \"Name <address>\"", o.Maintainer)
	}
	return nil
}

// Build returns the package of a bundle file with manifest m. The same input gives the same bytes.
func Build(file []byte, m bundle.Manifest, o Options) (Package, error) {
	if err := cmp.Or(o.Validate(), exportable(m)); err != nil {
		return Package{}, err
	}
	info := metadata(m, o)
	work, err := os.MkdirTemp("", "afloat-export-")
	if err != nil {
		return Package{}, err
	}
	defer os.RemoveAll(work)
	if err := stage(work, info, file, m); err != nil {
		return Package{}, err
	}
	packager := packagers[o.Format]
	var out bytes.Buffer
	if err := packager.Package(nfpm.WithDefaults(info), &out); err != nil {
		return Package{}, err
	}
	return Package{Name: info.Name, Version: info.Version + "-" + info.Release, FileName: packager.ConventionalFileName(info), Data: out.Bytes()}, nil
}

func exportable(m bundle.Manifest) error {
	if !safeRelease().MatchString(m.Kernel.Release) {
		return fmt.Errorf("the kernel release %q cannot be part of a package name", m.Kernel.Release)
	}
	if m.Created.IsZero() {
		return errors.New("the bundle has no creation time, which is the package's version")
	}
	for _, id := range m.CVEs {
		if _, err := cve.ParseID(id); err != nil {
			return err
		}
	}
	return nil
}

// metadata does not depend on the kernel's package, because that would hold back kernel updates.
func metadata(m bundle.Manifest, o Options) *nfpm.Info {
	created := m.Created.UTC().Truncate(time.Second)
	info := &nfpm.Info{
		Name:    "afloat-livepatch-" + notInName.ReplaceAllString(strings.ToLower(m.Kernel.Release), "-"),
		Version: created.Format("20060102.150405"), VersionSchema: "none", Release: strconv.Itoa(o.Revision),
		Arch: "amd64", Section: "kernel", Priority: "optional", License: "GPL-2.0-only", Maintainer: o.Maintainer,
		Description: fmt.Sprintf("Live patch %s for Linux %s\n%s", m.Name, m.Kernel.Release, strings.Join(changes(m), "\n")),
		MTime:       created, DisableGlobbing: true,
	}
	info.Depends = []string{"afloat-agent", "afloat-agent-sync"} // agents that have that command provide it
	info.RPM.BuildHost = "localhost"
	return info
}

// changes returns the lines of the description and the changelog.
func changes(m bundle.Manifest) []string {
	lines := []string{"Contains patch set " + m.Name + "."}
	for _, id := range m.CVEs {
		lines = append(lines, "Fixes "+id+".")
	}
	if m.Reboot != "" {
		lines = append(lines, "Needs a reboot into a fixed kernel: "+string(m.Reboot)+".")
	}
	return lines
}

// changelog returns one entry in the format of nfpm's changelog files.
func changelog(info *nfpm.Info, m bundle.Manifest) ([]byte, error) {
	type change struct {
		Note string `json:"note"`
	}
	type entry struct {
		Version  string              `json:"semver"`
		Date     time.Time           `json:"date"`
		Packager string              `json:"packager"`
		Deb      map[string][]string `json:"deb"`
		Changes  []change            `json:"changes"`
	}
	e := entry{Version: info.Version + "-" + info.Release, Date: info.MTime, Packager: info.Maintainer, Deb: map[string][]string{"distributions": {"stable"}}}
	for _, line := range changes(m) {
		e.Changes = append(e.Changes, change{line})
	}
	return json.Marshal([]entry{e})
}

// stage writes the package's files to work, where nfpm reads them, and adds them to info.
func stage(work string, info *nfpm.Info, file []byte, m bundle.Manifest) error {
	log, err := changelog(info, m)
	put := func(name, data string) string {
		path := filepath.Join(work, name)
		err = errors.Join(err, os.WriteFile(path, []byte(data), 0o600))
		return path
	}
	fill := strings.NewReplacer("@RELEASE@", m.Kernel.Release).Replace
	info.Changelog = put("changelog", string(log))
	info.Scripts = nfpm.Scripts{PostInstall: put("postinst", fill(postinst)), PostRemove: put("postrm", fill(postrm))}
	add := func(source, dir, name string) {
		info.Contents = append(info.Contents,
			&files.Content{Destination: dir, Type: files.TypeDir, FileInfo: &files.ContentFileInfo{Mode: 0o755, MTime: info.MTime}},
			&files.Content{Source: source, Destination: path.Join(dir, name), FileInfo: &files.ContentFileInfo{Mode: 0o644, MTime: info.MTime}})
	}
	add(put("bundle", string(file)), bundle.PackagedDir, bundle.PackagedName(m.Kernel.Release))
	add(put("drop-in", dropIn), "/usr/lib/systemd/system/afloat-agent.service.d", "00-"+info.Name+".conf")
	return err
}
