// Package feed encodes, signs and checks the index of a feed: a static directory from which
// servers get a publisher's bundles, withdrawal lists and CVE data.
//
// The index names every other file by hash and size, and a file's path follows from its hash.
// A publisher writes the files first and replaces the index last, so a reader never mixes two
// versions of a feed.
package feed

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/kernel"
)

const (
	// IndexName is the path of the index in a feed.
	IndexName = "index"
	// FilesDir is the directory of all other files.
	FilesDir = "files"
	// DefaultValidity is the time from an index's creation to its expiry.
	DefaultValidity = 72 * time.Hour

	// MaxIndex is the size limit of the index file in bytes.
	MaxIndex = 2 << 20
	// MaxBundles is the limit of bundles in an index.
	MaxBundles = 4096
	// MaxWithdrawals is the limit of withdrawal lists in an index.
	MaxWithdrawals = 64
	// MaxCVEs is cve.MaxFile. Importing that package would add it to the agent.
	MaxCVEs = 256 << 20
	// MaxSummary is the size limit of the summary in bytes.
	MaxSummary = 64 << 20
	// MaxFailures is the limit of failures in an index.
	MaxFailures = 64
)

// File identifies a file of the feed by its content.
type File struct {
	Digest bundle.Digest `json:"digest"`
	Size   int64         `json:"size"`
}

// FileOf returns the entry for a file's content.
func FileOf(data []byte) File { return File{bundle.DigestOf(data), int64(len(data))} }

// Path returns the file's slash-separated path in the feed.
func (f File) Path() string { return FilesDir + "/" + f.Digest.Hex() }

// Check returns an error that wraps ErrTruncated, ErrOversized or ErrAltered unless data is the file.
func (f File) Check(data []byte) error {
	switch size := int64(len(data)); {
	case size < f.Size:
		return fmt.Errorf("%s is %w: it has %d of %d bytes", f.Path(), ErrTruncated, size, f.Size)
	case size > f.Size:
		return fmt.Errorf("%s is %w: the index lists %d bytes", f.Path(), ErrOversized, f.Size)
	case bundle.DigestOf(data) != f.Digest:
		return fmt.Errorf("%s is %w: it does not match the checksum in the index", f.Path(), ErrAltered)
	}
	return nil
}

func (f File) validate(limit int64) error {
	if err := f.Digest.Validate(); err != nil {
		return err
	}
	if f.Size <= 0 || f.Size > limit {
		return fmt.Errorf("%s: invalid size %d (limit: %d bytes)", f.Path(), f.Size, limit)
	}
	return nil
}

// Bundle is a bundle file with the parts of its manifest that identify it.
type Bundle struct {
	File
	Name    string    `json:"name"`
	Kernel  kernel.ID `json:"kernel"`
	Created time.Time `json:"created"`
}

// BundleOf returns the entry for a bundle file.
func BundleOf(data []byte) (Bundle, error) {
	b, err := bundle.Decode(data)
	if err != nil {
		return Bundle{}, err
	}
	return Bundle{FileOf(data), b.Manifest.Name, b.Manifest.Kernel, b.Manifest.Created}, nil
}

// Failure is a part of the publisher's work that fails, while the rest of the feed stays current.
type Failure struct {
	// What is a kernel or an input, such as "CVE data".
	What  string    `json:"what"`
	Since time.Time `json:"since"`
	Error string    `json:"error"`
}

func (f Failure) equal(o Failure) bool {
	return f.What == o.What && f.Error == o.Error && f.Since.Equal(o.Since)
}

// Contents are what an index lists.
type Contents struct {
	Bundles []Bundle `json:"bundles,omitempty"`
	// Withdrawals are the latest withdrawal lists, one for each key of the publisher.
	Withdrawals []File `json:"withdrawals,omitempty"`
	// CVEs is an afloat-cve file, or zero.
	CVEs File `json:"cves,omitzero"`
	// Summary is the publisher's account of each CVE, or zero. Servers do not read it.
	Summary File      `json:"summary,omitzero"`
	Failing []Failure `json:"failing,omitempty"`
}

// Files returns every listed file.
func (c Contents) Files() []File {
	files := slices.Clone(c.Withdrawals)
	for _, b := range c.Bundles {
		files = append(files, b.File)
	}
	return slices.DeleteFunc(append(files, c.CVEs, c.Summary), func(f File) bool { return f == File{} })
}

// Index is what the publisher signs. Readers ignore fields that they do not know.
type Index struct {
	// Key is the public key of the signer. Seal sets it.
	Key []byte `json:"key"`
	// Started is the creation time of the feed's first index. It distinguishes feeds that share a key.
	Started time.Time `json:"started,omitzero"`
	// Counter increases with every index of the feed.
	Counter uint64    `json:"counter"`
	Created time.Time `json:"created"`
	Expires time.Time `json:"expires"`
	Contents
}

// Next returns the index that follows x, which is zero for a new feed. It lists the bundles
// oldest first. If the contents are the same and less than a third of the validity has passed,
// it returns x and false.
func (x Index) Next(c Contents, now time.Time, validity time.Duration) (Index, bool) {
	now, c.Bundles = now.UTC(), oldestFirst(c.Bundles)
	fresh := !now.Before(x.Created) && now.Sub(x.Created) < validity/3 && x.Expires.Sub(x.Created) == validity
	if x.Counter > 0 && fresh && slices.Equal(x.Files(), c.Files()) && slices.EqualFunc(x.Failing, c.Failing, Failure.equal) {
		return x, false
	}
	if x.Counter == 0 {
		x.Started = now
	}
	return Index{Started: x.Started, Counter: x.Counter + 1, Created: now, Expires: now.Add(validity), Contents: c}, true
}

func oldestFirst(all []Bundle) []Bundle {
	sorted := slices.SortedFunc(slices.Values(all), func(a, b Bundle) int {
		return cmp.Or(a.Created.Compare(b.Created), cmp.Compare(a.Digest, b.Digest))
	})
	return slices.CompactFunc(sorted, func(a, b Bundle) bool { return a.Digest == b.Digest })
}

func (x Index) validate() error {
	switch {
	case x.Counter == 0:
		return errors.New("the counter is missing")
	case x.Created.IsZero() || !x.Expires.After(x.Created):
		return errors.New("the expiry must follow the creation time")
	case len(x.Bundles) > MaxBundles:
		return fmt.Errorf("too many bundles: %d (limit: %d)", len(x.Bundles), MaxBundles)
	case len(x.Withdrawals) > MaxWithdrawals:
		return fmt.Errorf("too many withdrawal lists: %d (limit: %d)", len(x.Withdrawals), MaxWithdrawals)
	case len(x.Failing) > MaxFailures:
		return fmt.Errorf("too many failures: %d (limit: %d)", len(x.Failing), MaxFailures)
	}
	for _, b := range x.Bundles {
		if err := cmp.Or(b.validate(bundle.MaxFile), bundle.CheckName(b.Name), b.Kernel.Validate()); err != nil {
			return fmt.Errorf("bundle: %w", err)
		}
	}
	for _, f := range x.Withdrawals {
		if err := f.validate(bundle.MaxWithdrawals); err != nil {
			return fmt.Errorf("withdrawal list: %w", err)
		}
	}
	if err := x.CVEs.validate(MaxCVEs); err != nil && x.CVEs != (File{}) {
		return fmt.Errorf("CVE data: %w", err)
	}
	if err := x.Summary.validate(MaxSummary); err != nil && x.Summary != (File{}) {
		return fmt.Errorf("summary: %w", err)
	}
	listed := map[bundle.Digest]bool{}
	for _, f := range x.Files() {
		if listed[f.Digest] {
			return fmt.Errorf("%s is listed twice", f.Path())
		}
		listed[f.Digest] = true
	}
	return nil
}
