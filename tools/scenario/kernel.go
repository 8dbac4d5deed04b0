package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/vendors"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/sim"
)

const (
	// kernelPackage, followed by a release, is the package of a kernel.
	kernelPackage, kernelPackageVersion = "linux-image-", "2.0"
	// A CVE without a module is in this file, which is built into the kernel and which every host runs.
	vulnerableFile = "mm/mremap.c"
	// highVector is a CVSS vector that scores as high.
	highVector = "CVSS:3.1/AV:L/AC:L/PR:L/UI:N/S:U/C:H/I:H/A:H"
)

// kernelCVE is a vulnerability of the hosts' kernel.
type kernelCVE struct {
	id        cve.ID
	exploited bool
	// published is when the server learned of it, and fixed when it got the first live patch for it.
	published, fixed time.Time
	patches          []string // the names of the live patches that fix it
	fixedIn          string   // the first kernel release with the fix, or ""
	// module is "" for a CVE in the kernel itself. Live patches leave out a CVE while it is unpatchable.
	module      string
	unpatchable bool
	// split is set if the fix changes the kernel itself as well as the module.
	split bool
}

// option reports whether a line ends in the only word that may follow its first argument.
func (l line) option(word string) (bool, error) {
	if l.arg(1, word) != word {
		return false, fmt.Errorf("%q follows %s; only %q may", l.args[1], l.args[0], word)
	}
	return len(l.args) == 2, nil
}

// publishCVE gives the server CVE data with one more vulnerability.
func (r *runner) publishCVE(ctx context.Context, l line) error { return r.publishCVEIn(ctx, "", l) }

func (r *runner) publishCVEIn(ctx context.Context, module string, l line) error {
	id, invalid := cve.ParseID(l.args[0])
	exploited, err := l.option("exploited")
	if err := errors.Join(invalid, err); err != nil {
		return err
	}
	if n := len(r.cves); n > 0 && id <= r.cves[n-1].id {
		return fmt.Errorf("%s must sort after %s", id, r.cves[n-1].id)
	}
	r.cves = append(r.cves, kernelCVE{id: id, exploited: exploited, published: r.now(), module: module, unpatchable: module != ""})
	return r.uploadCVEs(ctx)
}

func (r *runner) uploadCVEs(ctx context.Context) error {
	data := &cve.Data{Date: r.now(), Exploits: r.now(), Source: "scenario"}
	files, blockable := map[string][]string{vulnerableFile: {cve.Vmlinux}}, map[string][]string{}
	for _, c := range r.cves {
		record := cve.Record{ID: c.id, Title: "a simulated fault", Files: []string{vulnerableFile}, Vector: highVector, Spans: []cve.Span{cve.Span("5.10:" + cmp.Or(c.fixedIn, "6.1.999") + ":")}}
		if c.exploited {
			record.Exploited = c.published.Format(time.DateOnly)
		}
		if c.module != "" {
			file := "net/" + c.module + "/main.c"
			record.Files, files[file], blockable[c.module] = []string{file}, []string{c.module}, nil
		}
		if c.split {
			record.Files = append(record.Files, vulnerableFile)
		}
		data.Records = append(data.Records, record)
	}
	if len(blockable) == 0 {
		blockable = nil // unknown, so that any module may be blocked
	}
	for _, release := range r.kernels {
		data.AddKernel(&cve.Kernel{ID: sim.KernelID(release), Files: files, Blockable: blockable})
	}
	var file bytes.Buffer
	if err := data.Write(&file); err != nil {
		return err
	}
	return r.upload(ctx, func() error {
		_, err := r.server.client.UploadCVEData(ctx, file.Bytes(), true) // a rejected CVE leaves fewer
		return err
	})
}

// publishLivePatch adds bundles that fix all CVEs so far. Their key is thrown away.
func (r *runner) publishLivePatch(ctx context.Context, l line) error {
	crashes, err := l.option("crashes")
	repairs := len(l.args) > 1 && l.args[1] == "repairs"
	if err != nil && !repairs {
		return err
	}
	if !repairs && !slices.ContainsFunc(r.cves, func(c kernelCVE) bool { return c.fixed.IsZero() }) {
		return errors.New(`the live patch would fix nothing new; write a "cve" line first`)
	}
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return err
	}
	files, err := r.buildLivePatch(key, l.args[0])
	if err != nil {
		return err
	}
	if crashes && len(files) > 1 {
		return fmt.Errorf(`there are several kernels; write "crashes live %s" instead`, l.args[0])
	} else if crashes {
		r.agents.Inject(bundle.DigestOf(files[0]), sim.Fault{Name: "crash-on-apply", Share: 1})
	}
	return r.upload(ctx, func() error {
		for _, file := range files {
			if _, err := r.server.client.AddBundle(ctx, file); err != nil {
				return err
			}
		}
		return nil
	})
}

// affects reports whether a kernel lacks the fix.
func (c kernelCVE) affects(release string) bool {
	return c.fixedIn == "" || kernel.Later(c.fixedIn, release)
}

// buildLivePatch returns a bundle without code for each kernel that has a CVE.
func (w *world) buildLivePatch(key ed25519.PrivateKey, name string) (files [][]byte, err error) {
	for i := range w.cves {
		if c := &w.cves[i]; !c.unpatchable {
			c.patches, c.fixed = append(c.patches, name), cmp.Or(c.fixed, w.now())
		}
	}
	for _, release := range w.kernels {
		m := bundle.Manifest{Kind: bundle.KindLive, Name: name, Kernel: sim.KernelID(release), Module: "afloat_" + strings.ReplaceAll(name, "-", "_"),
			Replace: true, Created: w.now(), Functions: []bundle.Function{{Object: cve.Vmlinux, Name: "move_vma"}},
			Evidence: bundle.Evidence{Kit: "scenario", BootTest: []string{"simulated"}}}
		for _, c := range w.cves {
			if c.affects(release) && !c.unpatchable {
				m.CVEs = append(m.CVEs, string(c.id))
			}
		}
		if len(m.CVEs) == 0 {
			continue
		}
		file, err := bundle.Seal(key, m, []byte("simulated "+name+" "+release))
		if err != nil {
			return nil, err
		}
		w.agents.Stock(bundle.DigestOf(file), m)
		w.livePatches[bundle.DigestOf(file)] = len(w.cves)
		files = append(files, file)
	}
	return files, nil
}

// publishKernel releases a kernel that fixes all CVEs so far, as a security update.
func (r *runner) publishKernel(ctx context.Context, l line) error {
	release, last := l.args[0], r.kernels[len(r.kernels)-1]
	if wire.CheckKernelName(release) != nil || !kernel.Later(release, last) {
		return fmt.Errorf("%q is not a kernel release after %s", release, last)
	}
	r.kernels, r.repository.Kernel = append(r.kernels, release), release
	for i := range r.cves {
		r.cves[i].fixedIn = cmp.Or(r.cves[i].fixedIn, release)
	}
	if len(r.cves) > 0 {
		if err := r.uploadCVEs(ctx); err != nil {
			return err
		}
	}
	return r.publish(ctx, line{args: []string{kernelPackage + release, kernelPackageVersion}}, true)
}

// publishLevel releases a vendor's live patch.
func (r *runner) publishLevel(ctx context.Context, l line) error {
	level := sim.VendorLevel{Vendor: vendors.Name(l.args[0]), Level: l.args[1], Hosts: l.arg(2, "*")}
	if err := cmp.Or(vendors.CheckName(l.args[0]), checkGlob(level.Hosts)); err != nil {
		return err
	}
	r.agents.OfferLevel(level)
	if err := r.each(level.Hosts, r.agents.Resend); err != nil {
		return err
	}
	return r.waitUntil(ctx, r.now().Add(time.Minute))
}

// addPanic declares a version of a part to crash its hosts.
func (r *runner) addPanic(_ context.Context, l line) error {
	after, err := parseDuration(l.arg(3, "10m"))
	p := sim.Panic{Part: sim.Part(l.args[0]), Version: l.args[1], Hosts: l.arg(2, "*"), After: after}
	switch err := cmp.Or(err, checkGlob(p.Hosts)); {
	case err != nil:
		return err
	case !slices.Contains(sim.Parts, p.Part):
		return fmt.Errorf("unknown part %q; use one of %v", p.Part, sim.Parts)
	case after < time.Second:
		return errors.New("the delay must be at least 1s")
	}
	r.agents.AddPanic(p)
	r.wakeAll()
	return nil
}

// upload gives the server new data, which takes a minute like any release.
func (r *runner) upload(ctx context.Context, request func() error) error {
	end := r.now().Add(time.Minute)
	if err := r.operate(ctx, request); err != nil {
		return err
	}
	if err := r.waitUntil(ctx, r.now().Add(time.Second)); err != nil { // a real server sweeps its hosts every second
		return err
	}
	return r.waitUntil(ctx, end)
}

// outdate takes a second, in which the hosts report what they need.
func (r *runner) outdate(ctx context.Context, l line) error {
	require, known := map[string]func(int){"reboot": r.agents.RequireReboot, "restart": r.agents.Outdate}[l.args[1]]
	if !known {
		return fmt.Errorf("unknown remedy %q; use reboot or restart", l.args[1])
	}
	if err := r.each(l.args[0], require); err != nil {
		return err
	}
	return r.waitUntil(ctx, r.now().Add(time.Second))
}
