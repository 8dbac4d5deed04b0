package buildcmd

import (
	"fmt"

	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/trail"
)

// passage is how a host gets from another bundle to the one inspected, and back.
type passage struct {
	Name   string        `json:"name"`
	Digest bundle.Digest `json:"digest"`
	// There and Back say why it takes a moment without either of them; "" where
	// the kernel replaces one by the other in one step.
	There string `json:"there,omitempty"`
	Back  string `json:"back,omitempty"`
}

// readPassage compares a bundle with one that hosts may run.
func readPassage(path string, m *bundle.Manifest) (*passage, error) {
	file, err := input.Bytes(path, bundle.MaxFile)
	if err != nil {
		return nil, fmt.Errorf("read bundle: %w", err)
	}
	from, err := bundle.Decode(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if why := m.Kernel.Mismatch(from.Manifest.Kernel); why != "" {
		return nil, cmdutil.WithHint(fmt.Errorf("cannot compare with %s: the bundles are for different kernels: %s", path, why),
			"pass a bundle for %s with --from", m.Kernel.Release)
	}
	return &passage{
		Name: from.Manifest.Name, Digest: bundle.DigestOf(file),
		There: trail.Of(&from.Manifest).Hinders(m), Back: trail.Of(m).Hinders(&from.Manifest),
	}, nil
}

// lines says it for people.
func (p *passage) lines() []string {
	if p == nil {
		return nil
	}
	way := func(what, why string) string {
		if why == "" {
			return what + ": atomic"
		}
		return what + ": briefly unpatched, because " + why
	}
	return []string{way("upgrade from "+p.Name, p.There), way("revert to "+p.Name, p.Back)}
}
