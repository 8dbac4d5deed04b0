package executor

import (
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/host/livepatch"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// moduleImports are the symbols that one build of a loaded module imports.
type moduleImports struct {
	buildID string
	symbols []string
	retry   time.Duration // CLOCK_BOOTTIME of the next attempt; 0 if the symbols are known
}

// importsRetry is long because reading a large compressed module takes seconds.
const importsRetry = time.Hour

// markPartial sets Partial for each enabled live patch whose old exports an out-of-tree module uses.
func (h *Executor) markPartial(j converge.Journal, patches []converge.Patch, modules []livepatch.Module, now time.Duration) {
	if !slices.ContainsFunc(modules, func(m livepatch.Module) bool { return m.OutOfTree }) {
		return
	}
	for _, loaded := range j.Loaded {
		i := slices.IndexFunc(patches, func(p converge.Patch) bool { return p.Name == loaded.Module && p.Enabled })
		if i < 0 {
			continue
		}
		if m := h.look(loaded.Digest, now).Manifest; m != nil {
			patches[i].Partial = h.oldExportUsers(m.OldExports(), modules, now)
		}
	}
}

// oldExportUsers describes the out-of-tree modules that use the exports, or returns "".
// A module whose file is unknown counts as a user, unless the kernel shows that it does not depend on the owner.
func (h *Executor) oldExportUsers(exports []bundle.OldExport, modules []livepatch.Module, now time.Duration) string {
	var users []string
	for _, m := range modules {
		for _, e := range exports {
			if !m.OutOfTree || !dependsOn(m.Name, e.Owner, modules) {
				continue
			}
			switch imports := h.importsOf(m.Name, now); {
			case imports.retry != 0:
				users = append(users, "out-of-tree module "+m.Name+", whose file cannot be read, may use the unpatched "+e.Name)
			case slices.Contains(imports.symbols, e.Name):
				users = append(users, "out-of-tree module "+m.Name+" uses the unpatched "+e.Name)
			}
		}
	}
	slices.Sort(users)
	return strings.Join(users, "; ")
}

func dependsOn(module, owner string, modules []livepatch.Module) bool {
	return owner == "vmlinux" || slices.ContainsFunc(modules, func(m livepatch.Module) bool {
		return m.Name == owner && slices.Contains(strings.Split(m.UsedBy, ","), module)
	})
}

func (h *Executor) importsOf(module string, now time.Duration) moduleImports {
	id, _, _ := h.kernel.BuildID(module) // Imports reports the error
	known, ok := h.imports[module]
	current := known.retry == 0 || now < known.retry
	if ok && known.buildID == id && current {
		return known
	}
	symbols, err := h.kernel.Imports(module)
	known = moduleImports{buildID: id, symbols: symbols}
	if err != nil {
		h.log.Warn("cannot tell whether a module uses an unpatched function", "module", module, "err", err)
		known.retry = now + importsRetry
	}
	if h.imports == nil {
		h.imports = map[string]moduleImports{}
	}
	h.imports[module] = known
	return known
}

// Partial describes what the host's live patch leaves unfixed, or returns "".
func (h *Executor) Partial() string {
	o, _ := h.Observe(h.Journal.State)
	for _, p := range o.Patches {
		if p.Partial != "" {
			return p.Partial
		}
	}
	return ""
}
