package catalog

import (
	"bytes"
	"context"
	"errors"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/advisory"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/store"
)

// loadCVEs reads the data that were sent last. A server runs without them too: it takes no
// kernel for a fixed one then.
func (s *BundleService) loadCVEs(ctx context.Context, f *loop.Editor) error {
	file, err := s.store.LoadUpdateFile(ctx, store.KernelCVEs)
	if err == nil {
		var d *cve.Data
		if d, err = cve.Read(bytes.NewReader(file)); err == nil {
			s.cves.Store(d)
			f.Inventory.Learn(cve.NewLookup(d))
		}
	}
	if err != nil && !errors.Is(err, store.ErrNotFound) {
		s.log.Error("cannot load the CVE data; run \"afloat cve update --send\"", "err", err)
	}
	return nil
}

// CVEs are the data that were sent last, nil for none.
func (s *BundleService) CVEs() *cve.Data { return s.cves.Load() }

// CVEFile returns the file of CVEs.
func (s *BundleService) CVEFile(ctx context.Context) ([]byte, error) {
	file, err := s.store.LoadUpdateFile(ctx, store.KernelCVEs)
	if errors.Is(err, store.ErrNotFound) {
		return nil, &problem.RefusedError{Code: reason.NotFound, NotFound: true, Reason: "no CVE data found", Hint: `run "afloat cve update"`}
	}
	return file, err
}

// LearnCVEs has rollouts and shields go by the data of a file from now on, whichever server leads.
func (s *BundleService) LearnCVEs(ctx context.Context, who audit.Actor, d *cve.Data, file []byte) error {
	err := s.auditor.Act(ctx, who, "cve.update", "", func() (string, error) {
		return d.Dated(s.clock.Wall()), s.store.SaveUpdateFile(ctx, store.KernelCVEs, file)
	})
	if err != nil {
		return err
	}
	defer s.shareExploited(ctx, who, d)
	l := cve.NewLookup(d)
	return s.loop.Edit(context.WithoutCancel(ctx), func(f *loop.Editor) {
		s.cves.Store(d)
		f.Inventory.Learn(l)
		f.Wake()
	})
}

// The list of exploited CVEs can arrive with the advisories, or with the kernel's CVE data. Whichever
// gets a newer one hands it to the other, so that packages and kernels go by the same list.

// ImportAdvisories stores advisory data, and returns all that the server then has.
func (s *BundleService) ImportAdvisories(ctx context.Context, who audit.Actor, d *advisory.Data, replace bool) ([]api.AdvisoryFeed, error) {
	feeds, err := s.updates.Import(ctx, who, d, replace)
	list, kernel := d.ExploitedFeed(), s.CVEs()
	if err != nil || list == nil || kernel == nil || !list.Date.After(kernel.Exploits) {
		return feeds, err
	}
	ids := make([]cve.ID, len(list.Advisories))
	for i, a := range list.Advisories {
		ids[i] = cve.ID(a.ID)
	}
	marked := kernel.WithExploited(ids, list.Date)
	var file bytes.Buffer
	if err := marked.Write(&file); err != nil {
		return feeds, err
	}
	return feeds, s.LearnCVEs(ctx, who, marked, file.Bytes())
}

// shareExploited imports the list in the kernel's CVE data, if it is newer. The kernel's data is in use
// by then, so a failure is only logged and audited.
func (s *BundleService) shareExploited(ctx context.Context, who audit.Actor, d *cve.Data) {
	list := d.AllExploited()
	newer := s.updates.Current().Newer(advisory.OfExploited(list))
	if len(list.Added) == 0 || len(newer.All()) == 0 {
		return
	}
	if _, err := s.updates.Import(ctx, who, newer, false); err != nil {
		s.log.Warn("cannot use the list of exploited CVEs for packages", "err", err)
	}
}
