package fixbuild

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/builder/advisory"
	"github.com/afloat-project/afloat/internal/cli/buildcmd"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/server/advisories"
)

// unknown returns the first CVE that has no record, or "".
func unknown(d *cve.Data, cves []cve.ID) cve.ID {
	for _, id := range cves {
		if _, known := d.Find(id); !known {
			return id
		}
	}
	return ""
}

func knowsAll(d *cve.Data, cves []cve.ID) bool {
	return d != nil && unknown(d, cves) == ""
}

// loadData finds CVE data with all CVEs of the subject. It downloads only if the cache and the server's
// data, which may be nil, lack one.
func (r *Run) loadData(ctx context.Context, server *cve.Data) error {
	path := cmp.Or(r.data, buildcmd.CVEFile(r.cache))
	d, err := advisory.ReadFile(path)
	if err != nil && (r.data != "" || !errors.Is(err, fs.ErrNotExist)) {
		return err
	}
	switch {
	case r.data != "":
	case knowsAll(server, r.cves) && (!knowsAll(d, r.cves) || server.Date.After(d.Date)):
		d = new(*server) // the build adds to the copy
		d.Series, d.Kernels = slices.Clone(d.Series), slices.Clone(d.Kernels)
	case !knowsAll(d, r.cves):
		if d, err = r.download(ctx, path, d); err != nil {
			return cmdutil.WithHint(fmt.Errorf("no CVE data with %s: %w", r.Subject, err),
				`install git; without a network, run "afloat cve update -o FILE" on another machine, and pass --data FILE`)
		}
	}
	if id := unknown(d, r.cves); id != "" && string(id) != r.Subject {
		return cmdutil.WithHint(fmt.Errorf("%s names %s, which is not among the kernel's CVEs (%s)", r.Subject, id, d.Dated(time.Now())),
			`no live patch can fix the whole advisory; "afloat fix CVE --build" tries one of its other CVEs`)
	} else if id != "" {
		return cmdutil.WithHint(fmt.Errorf("%s is not among the kernel's CVEs (%s)", id, d.Dated(time.Now())),
			`check the ID; for a fix without a record, build its patch with "afloat bundle build --cve %s"`, id)
	}
	r.known = d
	return nil
}

// download replaces the cached data, which may be nil, as "afloat cve update" does.
func (r *Run) download(ctx context.Context, path string, old *cve.Data) (*cve.Data, error) {
	if err := os.MkdirAll(r.cache.Dir, 0o755); err != nil {
		return nil, err
	}
	d, err := advisory.Load(ctx, advisory.Options{From: advisory.Vulns, Mirror: filepath.Join(r.cache.Dir, "vulns.git"), Progress: r.progress})
	if err == nil && old != nil {
		err = d.Loses(old)
		inherit(d, old)
	}
	if err != nil {
		return nil, err
	}
	_, err = advisory.WriteFile(path, d)
	return d, err
}

// inherit adds to d what only older data knows.
func inherit(d, old *cve.Data) {
	d.Inherit(old)
	for _, k := range old.Kernels {
		if d.KernelOf(k.ID.BuildID) == nil {
			d.AddKernel(k)
		}
	}
}

// osvRecords has one file for each of Debian's advisories.
const osvRecords = "https://storage.googleapis.com/osv-vulnerabilities/Debian/"

// advisoryCVEs looks up an advisory without a server.
func (r *Run) advisoryCVEs(ctx context.Context, id string) ([]string, error) {
	source := cmp.Or(r.advisories, osvRecords+id+".json")
	if r.advisories == "" && strings.Count(id, "-") == 1 {
		source = osvRecords + id + "-1.json"
	}
	var loader advisories.Loader
	if err := loader.Add(ctx, source, time.Now()); err != nil {
		return nil, err
	}
	data, _, err := loader.Data(time.Now())
	if err != nil {
		return nil, err
	}
	if cves := data.CVEsOf(id); len(cves) > 0 {
		return cves, nil
	}
	return nil, fmt.Errorf("the advisory data names no CVE of %s", id)
}

func parseIDs(names []string) (ids []cve.ID, err error) {
	for _, name := range names {
		id, err := cve.ParseID(name)
		if err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	return ids, nil
}
