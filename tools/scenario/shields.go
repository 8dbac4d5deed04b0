package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/model/shield"
)

// publishModuleCVE publishes a CVE in a module that can be blocked. It has no live patch until publishFeedFix.
func (r *runner) publishModuleCVE(ctx context.Context, l line) error {
	if _, err := shield.ParseModules(l.args[0]); err != nil {
		return err
	}
	return r.publishCVEIn(ctx, l.args[0], line{args: l.args[1:]})
}

// splitCVE makes the fix of the last module's CVE change the kernel itself too.
func (r *runner) splitCVE(ctx context.Context, _ line) error {
	if len(r.cves) == 0 || r.cves[len(r.cves)-1].module == "" {
		return errors.New(`write a "module-cve" line first`)
	}
	r.cves[len(r.cves)-1].split = true
	return r.uploadCVEs(ctx)
}

// publishFeedFix gives the feed a live patch that also fixes a module's CVE.
func (r *runner) publishFeedFix(ctx context.Context, l line) error {
	i := slices.IndexFunc(r.cves, func(c kernelCVE) bool { return c.unpatchable && string(c.id) == l.args[0] })
	if r.feed == nil || i < 0 {
		return fmt.Errorf(`write a "feed" line and a "module-cve" line for %s first`, l.args[0])
	}
	r.cves[i].unpatchable = false
	files, err := r.buildLivePatch(r.feed.key, strings.ToLower(l.args[0]))
	if err != nil {
		return err
	}
	r.feed.bundles = append(r.feed.bundles, files...)
	return r.upload(ctx, func() error { return r.refreshFeed(ctx) })
}

// rejectCVE removes the last CVE from the data. Live patches refer to the others by their position.
func (r *runner) rejectCVE(ctx context.Context, l line) error {
	last := len(r.cves) - 1
	if last < 1 || string(r.cves[last].id) != l.args[0] || !r.cves[last].unpatchable {
		return fmt.Errorf(`%s must be the last of several CVEs, come from a "module-cve" line, and have no live patch`, l.args[0])
	}
	r.cves = r.cves[:last]
	return r.uploadCVEs(ctx)
}

func (r *runner) loadModule(_ context.Context, l line) error {
	_, invalid := shield.ParseModules(l.args[1])
	off, err := line{args: l.args[1:]}.option("off")
	if err := errors.Join(invalid, err); err != nil {
		return err
	}
	return r.each(l.args[0], func(i int) { r.agents.LoadModule(i, l.args[1], !off) })
}
