package probe

import (
	"context"
	"slices"

	"github.com/afloat-project/afloat/internal/host/compare"
	"github.com/afloat-project/afloat/internal/host/configtest"
)

func (h *Host) compared() *compare.Host {
	c := &compare.Host{Root: h.Root, Ask: h.Ask, Run: h.Run, Managed: managedLayout().MatchString}
	if h.Bare {
		c.Ask = nil
	}
	return c
}

// Snapshot returns what the host has now. After an error, it lacks the kinds that could not be read.
func (h *Host) Snapshot(ctx context.Context) (compare.Snapshot, error) { return h.compared().Take(ctx) }

// Missing returns what the host has lost of a snapshot, except what the file may-be-lost allows.
func (h *Host) Missing(ctx context.Context, config string, before compare.Snapshot) ([]compare.Entry, error) {
	harmless, err := excused(config)
	if err != nil {
		return nil, err
	}
	return h.compared().Missing(ctx, slices.DeleteFunc(slices.Clone(before), func(e compare.Entry) bool { return e.Matches(harmless) }))
}

// Taken describes a port of a service that an ordinary user holds now, or returns "".
func (h *Host) Taken(before compare.Snapshot, service string) (string, error) {
	return h.compared().Taken(before, service)
}

// TestConfigurations returns the units whose configuration on disk fails its test.
func (h *Host) TestConfigurations(ctx context.Context, config string, units []string) ([]configtest.Failure, error) {
	if h.Bare || len(units) == 0 {
		return nil, nil
	}
	return h.tester(config).Test(ctx, units)
}
