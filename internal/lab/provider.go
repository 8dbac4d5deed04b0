package lab

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/afloat-project/afloat/internal/server/replace"
)

// Provider makes the lab's machines for its server: see package provider. It is an example
// of what the owner of a fleet writes for his cloud.
type Provider struct {
	Lab *Lab
	// RunFlags are those of the new machines' agents.
	RunFlags []string
}

// Create makes the machine of a request, or finds it, and lets it join.
func (p Provider) Create(ctx context.Context, r replace.Request) (replace.Machine, error) {
	h, err := p.Lab.Make(ctx, r.ID, r.Image)
	if err != nil {
		return replace.Machine{}, err
	}
	joined, err := h.Joined(ctx)
	if err != nil {
		return replace.Machine{}, err
	}
	if !joined {
		publishers, err := p.Lab.Publishers()
		if err != nil {
			return replace.Machine{}, err
		}
		if err := h.Join(ctx, Join{Server: r.Join.Server, Token: r.Join.Token, Publishers: publishers, RunFlags: p.RunFlags}); err != nil {
			return replace.Machine{}, err
		}
	}
	return replace.Machine{Name: h.Name, HAProxy: []replace.Pair{{Socket: p.Lab.Proxy().Socket(), Backend: "hosts", Old: r.Host.Name, New: h.Name}}}, nil
}

// Retire takes the replaced machine away.
func (p Provider) Retire(ctx context.Context, r replace.Request) error {
	h, err := p.Lab.Host(r.Host.Name)
	if err != nil {
		return err
	}
	return h.Vacate(ctx)
}

// Discard takes the machine of a request away, if there is one.
func (p Provider) Discard(ctx context.Context, r replace.Request) error {
	if h := p.Lab.MadeFor(r.ID); h != nil {
		return h.Vacate(ctx)
	}
	return nil
}

const providerFile = "provider"

// ProviderPath is the program that the lab's own server asks for machines. It is there once
// WriteProvider has written it.
func (l *Lab) ProviderPath() string { return filepath.Join(l.dir, providerFile) }

// WriteProvider writes that program: a call of `afloat lab provider` by the binary bin.
func (l *Lab) WriteProvider(bin string, runFlags []string) error {
	var script strings.Builder
	fmt.Fprintf(&script, "#!/bin/sh\nexec '%s' lab provider --dir '%s'", bin, l.dir)
	for _, f := range runFlags {
		fmt.Fprintf(&script, " --agent-flag='%s'", f)
	}
	script.WriteString(" \"$1\"\n")
	if err := os.WriteFile(l.ProviderPath(), []byte(script.String()), 0o755); err != nil {
		return fmt.Errorf("write the lab's provider: %w", err)
	}
	return nil
}

// Publishers are the keys that are pinned on the lab's hosts.
func (l *Lab) Publishers() ([]Publisher, error) {
	keys, err := filepath.Glob(filepath.Join(l.PublishersDir(), "*.pub"))
	if err != nil {
		return nil, fmt.Errorf("find publisher keys: %w", err)
	}
	var out []Publisher
	for _, path := range keys {
		content, err := os.ReadFile(path)
		if err != nil {
			return nil, fmt.Errorf("read publisher key: %w", err)
		}
		out = append(out, Publisher{Name: strings.TrimSuffix(filepath.Base(path), ".pub"), Key: content})
	}
	return out, nil
}
