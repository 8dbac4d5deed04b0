package catalog

import (
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/server/store"
)

func TestABundlesNameWinsOverAnothersDigest(t *testing.T) {
	named, other := bundle.Digest("sha256:"+strings.Repeat("1", 64)), bundle.Digest("sha256:2026"+strings.Repeat("0", 60))
	s := &BundleService{shelf: &Shelf{entries: map[bundle.Digest]store.CatalogEntry{
		named: {Manifest: bundle.Manifest{Name: "2026"}},
		other: {Manifest: bundle.Manifest{Name: "fixes"}},
	}}}
	for typed, want := range map[string]bundle.Digest{"2026": named, "20260": other, "fixes": other} {
		if got, err := s.findBundle(typed); got != want {
			t.Errorf("%s: got %s (%v), want %s", typed, got, err, want)
		}
	}
}
