package publish

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/builder/advisory"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/feed"
)

// maxCatalog is the size limit of the catalog of exploited CVEs, in bytes.
const maxCatalog = 64 << 20

// updateCVEs loads the CVE records if they have changed. After an error, the run uses the feed's data.
func (r *run) updateCVEs(ctx context.Context) error {
	from, revision, err := advisory.Sync(ctx, advisory.Options{From: r.Settings.CVEData, Mirror: r.CVEMirror})
	if err != nil {
		return err
	}
	catalog, catalogErr := readCatalog(ctx, r.Settings.Exploited)
	if revision += " " + bundle.HexSum(catalog); revision == r.state.CVERevision {
		return catalogErr
	}
	r.Progress("reading the CVE records")
	next, err := advisory.Load(ctx, from)
	if err != nil {
		return err
	}
	if next.Date.After(r.Now().Add(24 * time.Hour)) {
		return fmt.Errorf("the data is dated %s, which is in the future", humanize.Date(next.Date))
	}
	if catalog != nil {
		catalogErr = next.AddExploited(catalog)
	}
	if err := r.succeed(next); err != nil {
		return err
	}
	r.data, r.dirty, r.state.CVESource = next, true, r.Settings.CVEData
	if r.state.CVERevision = revision; catalog != nil && catalogErr != nil {
		r.state.CVERevision += " unread" // so that the next run reports it again
	}
	return catalogErr
}

// succeed carries over what only the feed's data knows. It refuses data that has lost records,
// because their fixes would leave the next patch, unless the administrator has changed the source.
func (r *run) succeed(next *cve.Data) error {
	if r.contents.CVEs == (feed.File{}) {
		return nil
	}
	if err := r.loadCVEs(); err != nil {
		return err
	}
	if err := next.Loses(r.data); err != nil && cmp.Or(r.state.CVESource, r.Settings.CVEData) == r.Settings.CVEData {
		return err
	}
	next.Inherit(r.data)
	for _, k := range r.data.Kernels {
		if slices.ContainsFunc(r.summary.Kernels, func(report Report) bool { return report.BuildID == k.ID.BuildID }) {
			next.AddKernel(k)
		}
	}
	return nil
}

func (r *run) loadCVEs() error {
	if r.data != nil {
		return nil
	}
	file, err := r.read(r.contents.CVEs)
	if err == nil {
		r.data, err = cve.Read(bytes.NewReader(file))
	}
	return err
}

// survey adds a kernel's backports to the data, and its modules, which servers need for shields.
func (r *run) survey(ctx context.Context, k Kernel) error {
	if err := r.loadCVEs(); err != nil {
		return err
	}
	known, err := k.Survey(ctx, r.data.Paths())
	if err != nil {
		return err
	}
	r.data.AddKernel(known)
	r.dirty = true
	return k.AddBackports(r.data)
}

// saveCVEs adds changed data to the feed. Equal data gives the same file.
func (r *run) saveCVEs() (err error) {
	if !r.dirty {
		return nil
	}
	slices.SortFunc(r.data.Kernels, func(a, b *cve.Kernel) int { return strings.Compare(a.ID.BuildID, b.ID.BuildID) })
	var file bytes.Buffer
	if err := r.data.Write(&file); err != nil {
		return err
	}
	r.contents.CVEs, err = r.write(file.Bytes())
	r.dirty = false
	return err
}

// readCatalog reads CISA's catalog from a file or URL. It returns nil for "".
func readCatalog(ctx context.Context, from string) ([]byte, error) {
	switch {
	case from == "":
		return nil, nil
	case !advisory.IsURL(from):
		return input.Text(from, maxCatalog)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, from, nil)
	if err != nil {
		return nil, err
	}
	resp, err := (&http.Client{Timeout: 2 * time.Minute}).Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, errors.New("download " + req.URL.Redacted() + ": " + resp.Status)
	}
	return input.TextFrom(resp.Body, req.URL.Redacted(), maxCatalog)
}
