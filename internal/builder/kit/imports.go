package kit

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"
)

// Importers maps each symbol to the kernel's own modules that import it, sorted by name.
// The first call for a kit reads every module, jobs at a time.
func (k *Kit) Importers(ctx context.Context, jobs int, progress func(string)) (map[string][]string, error) {
	return Derive(k, "importers-1.gob.gz", func() (map[string][]string, error) {
		progress("indexing the imports of the kernel's modules (once per kernel)")
		var mu sync.Mutex
		importers := map[string][]string{}
		group, ctx := errgroup.WithContext(ctx)
		group.SetLimit(max(1, jobs))
		for name := range k.Modules {
			group.Go(func() error {
				if err := ctx.Err(); err != nil {
					return err
				}
				m, err := k.ReadModule(name)
				if err != nil {
					return fmt.Errorf("module %s: %w", name, err)
				}
				if !m.InTree {
					return nil
				}
				mu.Lock()
				defer mu.Unlock()
				for _, symbol := range m.Imports() {
					importers[symbol] = append(importers[symbol], name)
				}
				return nil
			})
		}
		err := group.Wait()
		for _, modules := range importers {
			slices.Sort(modules)
		}
		return importers, err
	})
}
