// Package advisory gets what package cve answers from: records of the kernel's CVE authority
// from clones, mirrors and folders, a distribution's changelog, and what an exact kernel is
// made of from its kit. It judges nothing.
package advisory

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/durable"
	"github.com/afloat-project/afloat/internal/model/cve"
)

// Options say where records come from.
type Options struct {
	// From is a clone or mirror of vulns.git, an URL of one, a folder of its files, or an afloat-cve file.
	From string
	// Mirror is the folder in which what an URL has is kept.
	Mirror string
	// Date of a folder that no git tells it of.
	Date time.Time
	// Progress, if set, is told what begins, in words.
	Progress func(string)
}

// ErrNoDate says that nothing tells how old the records of a folder are.
var ErrNoDate = errors.New("the date of the records is unknown")

// Load reads records from wherever they are.
func Load(ctx context.Context, o Options) (*cve.Data, error) {
	if o.Progress == nil {
		o.Progress = func(string) {}
	}
	d, err := o.load(ctx)
	if err != nil {
		return nil, fmt.Errorf("read CVEs from %s: %w", o.From, err)
	}
	if len(d.Records) == 0 {
		return nil, fmt.Errorf("read CVEs from %s: no CVE records found", o.From)
	}
	return d, nil
}

func (o Options) load(ctx context.Context) (*cve.Data, error) {
	if IsURL(o.From) {
		if err := mirror(ctx, o.From, o.Mirror, o.Progress); err != nil {
			return nil, err
		}
		return o.fromGit(ctx, o.Mirror)
	}
	info, err := os.Stat(o.From)
	switch {
	case err != nil:
		return nil, err
	case !info.IsDir():
		return fromFile(o.From)
	case IsGit(o.From):
		return o.fromGit(ctx, o.From)
	case o.Date.IsZero():
		return nil, ErrNoDate
	}
	d, err := fromFolder(os.DirFS(o.From))
	if err == nil {
		d.Date, d.Source = o.Date, "a folder of records"
	}
	return d, err
}

// ReadFile reads an afloat-cve file.
func ReadFile(name string) (*cve.Data, error) {
	d, err := fromFile(name)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return d, nil
}

// WriteFile writes an afloat-cve file, and returns its size in bytes.
func WriteFile(path string, d *cve.Data) (int, error) {
	var file bytes.Buffer
	if err := d.Write(&file); err != nil {
		return 0, err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return 0, fmt.Errorf("write CVE data: %w", err)
	}
	return file.Len(), durable.Write(path, file.Bytes(), 0o644)
}

func fromFile(name string) (*cve.Data, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return cve.Read(f)
}

// Limits of one record's files, in bytes, and of all together in number.
const (
	maxRecord  = 8 << 20
	maxRecords = 400_000
)

// records puts the files of records together, which come in any order.
type records struct {
	jsons, dyads map[string][]byte // by the path without its ending
	data         cve.Data
}

func newRecords() *records {
	return &records{jsons: map[string][]byte{}, dyads: map[string][]byte{}}
}

// publishedDir holds the records in vulns.git. Where it exists, nothing else is read.
const publishedDir = "cve/published"

// wanted says that a file is part of a record.
func wanted(name string) bool {
	if strings.Contains("/"+name, "/testing/") { // fixtures of vulns.git's own tools
		return false
	}
	base := path.Base(name)
	return strings.HasPrefix(base, "CVE-") && (path.Ext(base) == ".json" || path.Ext(base) == ".dyad")
}

// add takes a file. Only what has no other half yet is kept as text.
func (r *records) add(name string, from io.Reader) error {
	text, err := io.ReadAll(io.LimitReader(from, maxRecord+1))
	if err != nil {
		return err
	}
	if len(text) > maxRecord {
		return fmt.Errorf("%s is larger than %d bytes", name, maxRecord)
	}
	if len(r.data.Records)+len(r.jsons)+len(r.dyads) > maxRecords {
		return fmt.Errorf("too many CVE records (limit: %d)", maxRecords)
	}
	stem := strings.TrimSuffix(name, path.Ext(name))
	mine, other := r.jsons, r.dyads
	if path.Ext(name) == ".dyad" {
		mine, other = other, mine
	}
	if _, both := other[stem]; !both {
		mine[stem] = text
		return nil
	}
	mine[stem] = text
	err = r.put(stem, r.jsons[stem], r.dyads[stem])
	delete(r.jsons, stem)
	delete(r.dyads, stem)
	return err
}

func (r *records) put(stem string, record, dyads []byte) error {
	parsed, err := cve.ParseRecord(record, dyads)
	if errors.Is(err, cve.ErrRejected) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("%s: %w", stem, err)
	}
	r.data.Records = append(r.data.Records, parsed)
	return nil
}

// done takes the records without dyads too: they count as open everywhere.
func (r *records) done() (*cve.Data, error) {
	for stem, record := range r.jsons {
		if err := r.put(stem, record, nil); err != nil {
			return nil, err
		}
	}
	r.data.Sort()
	return &r.data, nil
}

func fromFolder(folder fs.FS) (*cve.Data, error) {
	all, root := newRecords(), "."
	for _, dir := range []string{path.Base(publishedDir), publishedDir} {
		if info, err := fs.Stat(folder, dir); err == nil && info.IsDir() {
			root = dir
		}
	}
	err := fs.WalkDir(folder, root, func(name string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() || !wanted(name) || strings.Contains(name, "rejected/") {
			return err
		}
		f, err := folder.Open(name)
		if err != nil {
			return err
		}
		defer f.Close()
		return all.add(name, f)
	})
	if err != nil {
		return nil, err
	}
	return all.done()
}

// IsGit says that a folder is a clone, or a bare one as mirrors are.
func IsGit(dir string) bool {
	if _, err := os.Stat(filepath.Join(dir, ".git")); err == nil {
		return true
	}
	head, err := os.Stat(filepath.Join(dir, "HEAD"))
	objects, err2 := os.Stat(filepath.Join(dir, "objects"))
	return err == nil && err2 == nil && head.Mode().IsRegular() && objects.IsDir()
}
