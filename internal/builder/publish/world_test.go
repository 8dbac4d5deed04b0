package publish

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/builder/build"
	"github.com/afloat-project/afloat/internal/builder/mend"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/feed"
	"github.com/afloat-project/afloat/internal/model/kernel"
)

const (
	first  cve.ID = "CVE-2026-0001"
	second cve.ID = "CVE-2026-0002"
	third  cve.ID = "CVE-2026-0003"
	day           = 24 * time.Hour
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// world is a publisher with a fake backend, and a follower that checks the feed after every run.
type world struct {
	*testing.T
	*Publisher
	now     time.Time
	targets []Target
	fixes   map[cve.ID]mend.Fix   // what the stable branch has; Commit is the text of the diff
	rows    map[cve.ID]cve.Row    // how the CVEs affect the hosts
	ended   map[string]error      // by a kernel's name
	records map[cve.ID]cve.Record // for writeCVEs
	source  string
	fail    map[string]error // by fleetInput or a kernel's name
	onBuild func(name string)
	// clash has, for a diff, the function that gets a warning only in the combined patch.
	clash map[string]string
	// stuck is a fix that the combined build leaves out.
	stuck cve.ID

	plans    int
	replaced []string // by the last build
	seen     feed.Mark
}

func newWorld(t *testing.T, kernels ...string) *world {
	dir := t.TempDir()
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	w := &world{T: t, now: time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC), fixes: map[cve.ID]mend.Fix{}, rows: map[cve.ID]cve.Row{}, fail: map[string]error{}}
	w.Publisher = &Publisher{
		Settings: Settings{Feed: dir + "/feed", State: dir + "/state", CVEData: dir + "/cves", MinSeverity: "high", Keep: Duration(14 * day)},
		Key:      key, Keyring: bundle.Keyring{Pinned: []ed25519.PublicKey{key.Public().(ed25519.PublicKey)}},
		Backend: w, Now: func() time.Time { return w.now }, Progress: func(string) {},
	}
	for _, name := range kernels {
		w.targets = append(w.targets, Target{Name: name})
	}
	w.writeCVEs(first, second, third)
	w.fix(first, "one")
	return w
}

func (w *world) writeCVEs(ids ...cve.ID) {
	d := cve.Data{Date: w.now}
	for _, id := range ids {
		record := w.records[id]
		record.ID = id
		d.Records = append(d.Records, record)
	}
	var file bytes.Buffer
	check(w.T, d.Write(&file))
	check(w.T, os.WriteFile(w.Settings.CVEData, file.Bytes(), 0o644))
}

func (w *world) fix(id cve.ID, diff string, warnings ...string) {
	w.fixes[id] = mend.Fix{ID: id, Commit: diff, Commits: []string{diff}, Digest: bundle.HexSum([]byte(diff)), Warnings: warnings}
	w.rows[id] = cve.Row{Class: cve.Runs, Vector: highVector}
}

func (w *world) Targets(context.Context) ([]Target, error) { return w.targets, w.fail[fleetInput] }

func (w *world) Open(_ context.Context, t Target) (Kernel, error) { return fakeKernel{w, t.Name}, nil }

func (w *world) Clean(context.Context, func(string, bool) bool) error { return nil }

type fakeKernel struct {
	w    *world
	name string
}

func (k fakeKernel) ID() kernel.ID {
	return kernel.ID{Release: k.name, Version: "#1", BuildID: bundle.HexSum([]byte(k.name))[:40]}
}

func (k fakeKernel) Revision() string { return fingerprint(k.w.fixes) }

func (k fakeKernel) CheckBranch(context.Context, time.Time) error { return k.w.ended[k.name] }

func (k fakeKernel) Source() mend.Source {
	return func(string) ([]byte, error) { return []byte(k.w.source), nil }
}

func (k fakeKernel) Survey(context.Context, []string) (*cve.Kernel, error) {
	return &cve.Kernel{ID: k.ID(), Files: map[string][]string{"net/rds/a.c": {"rds"}}, Blockable: map[string][]string{"rds": nil}}, nil
}

func (fakeKernel) AddBackports(*cve.Data) error { return nil }

// Plan verifies every fix, unless the source names its CVE.
func (k fakeKernel) Plan(_ context.Context, r PlanRequest) (*mend.Plan, error) {
	k.w.plans++
	plan := &mend.Plan{}
	source, err := r.Source("file.c")
	for _, id := range slices.Sorted(maps.Keys(k.w.fixes)) {
		f, row := k.w.fixes[id], k.w.rows[id]
		if row.ID = id; !r.Wants(row) {
			continue
		}
		if strings.Contains(string(source), string(id)) {
			f.Pending, f.Why = true, "unverified"
		}
		if in, adapted := r.Adapted[id]; adapted {
			f = mend.Fix{ID: id, Commit: string(in.Text), Digest: bundle.HexSum(in.Text)}
			if f.Commit == "broken" {
				f.Why = "does not compile"
			}
		}
		if why := r.Hold(f); why != "" {
			f.Held, f.Pending, f.Why = true, false, why
		}
		if plan.Fixes = append(plan.Fixes, f); f.Why == "" {
			plan.Inputs = append(plan.Inputs, build.Input{Name: string(id) + ".patch", Text: []byte(f.Commit)})
		}
	}
	return plan, err
}

func (k fakeKernel) Build(ctx context.Context, r BuildRequest) ([]byte, error) {
	if k.w.onBuild != nil {
		k.w.onBuild(k.name)
	}
	if err := k.w.fail[k.name]; err != nil || ctx.Err() != nil {
		return nil, fmt.Errorf("build: %w", errors.Join(err, ctx.Err()))
	}
	k.w.replaced = nil
	for _, b := range r.Replaces {
		k.w.replaced = append(k.w.replaced, b.Manifest.Name)
	}
	m := bundle.Manifest{
		Kind: bundle.KindLive, Name: r.Name, Module: "afloat_test", Kernel: k.ID(), Replace: true, Created: k.w.now,
		Functions: []bundle.Function{{Object: "vmlinux", Name: "f"}}, Evidence: bundle.Evidence{Notes: []string{r.Note}},
	}
	for _, f := range r.Plan.Fixes {
		if f.Why != "" || f.ID == k.w.stuck {
			m.Evidence.Notes = append(m.Evidence.Notes, bundle.LeftNote(string(f.ID), f.Why))
			continue
		}
		m.CVEs, m.Sources = append(m.CVEs, string(f.ID)), append(m.Sources, bundle.Source{Name: string(f.ID), Diff: f.Commit})
		if function := k.w.clash[f.Commit]; function != "" {
			m.Evidence.Risks = append(m.Evidence.Risks, bundle.Risk{Kind: bundle.RiskStored, Function: function, Why: "clashes"})
		}
	}
	return bundle.Seal(k.w.Key, m, []byte("module"))
}

// try runs the publisher a minute later. Whatever the result, a follower must accept the feed.
func (w *world) try(ctx context.Context) (*Status, error) {
	w.Helper()
	w.now = w.now.Add(time.Minute)
	status, runErr := w.Publisher.Run(ctx)
	file, err := os.ReadFile(filepath.Join(w.Settings.Feed, feed.IndexName))
	check(w.T, err)
	signed, err := feed.Open(file, w.Keyring.Known())
	check(w.T, err)
	check(w.T, signed.Follows(w.seen, signed.Created))
	for _, f := range signed.Files() {
		_, err := (&store{dir: w.Settings.Feed}).read(f)
		check(w.T, err)
	}
	w.seen = signed.Mark()
	return status, runErr
}

// expect runs the publisher, and checks the number of bundles and the states of the first kernel's CVEs.
func (w *world) expect(bundles int, states ...State) *Status {
	w.Helper()
	status, err := w.try(w.Context())
	check(w.T, err)
	var got []State
	for _, e := range status.Kernels[0].CVEs {
		got = append(got, e.State)
	}
	if n := len(w.feed().index.Bundles); n != bundles || !slices.Equal(got, states) {
		w.Fatalf("got %d bundles and %v, want %d and %v\n%s", n, got, bundles, states, status.Text())
	}
	return status
}

func (w *world) expectError(text string) *Status {
	w.Helper()
	status, err := w.try(w.Context())
	if err == nil || !strings.Contains(err.Error(), text) {
		w.Fatalf("got error %v, want %q", err, text)
	}
	return status
}

func (w *world) feed() *store {
	s, err := openFeed(w.Settings.Feed, nil)
	check(w.T, err)
	return s
}

func (w *world) newest() bundle.Manifest {
	m, _, err := w.feed().newest(fakeKernel{w, w.targets[0].Name}.ID())
	check(w.T, err)
	return m
}

// files identifies every file by its inode, which an atomic write changes.
func (w *world) files() map[string]fs.FileInfo {
	files := map[string]fs.FileInfo{}
	check(w.T, filepath.Walk(filepath.Dir(w.Settings.Feed), func(path string, info fs.FileInfo, err error) error {
		files[path] = info
		return err
	}))
	return files
}
