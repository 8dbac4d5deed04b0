package wayin

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/model/signals"
)

// Passes remembers the tests of PAM that have passed. They run without a network and without the files of services, so
// they pass again until a package or one of their inputs changes. The zero value is empty, and it is safe for concurrent use.
type Passes struct {
	mu        sync.Mutex
	byService map[string]passed
	// byModule has the modules that load. That depends on so few files that it outlasts most updates, and holds for each service.
	byModule map[step]loaded
}

// loaded is the result of a module, with its loadInputs.
type loaded struct {
	stepResult
	inputs string
}

// passed are the steps that have passed with some inputs.
type passed struct {
	inputs  string
	results []stepResult
}

// recall returns the results of some steps, if all have passed with the same inputs. p may be nil.
func (p *Passes) recall(service, inputs string, steps []step) (results []stepResult, known bool) {
	if p == nil {
		return nil, false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	last := p.byService[service]
	for _, s := range steps {
		i := slices.IndexFunc(last.results, func(r stepResult) bool { return r.step == s })
		if i < 0 {
			return nil, false
		}
		results = append(results, last.results[i])
	}
	return results, last.inputs == inputs
}

func (p *Passes) note(service, inputs string, results []stepResult) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byService == nil {
		p.byService = map[string]passed{}
	}
	p.byService[service] = passed{inputs, slices.DeleteFunc(slices.Clone(results), func(r stepResult) bool { return r.state() != signals.Works })}
}

// recallLoad returns the zero value for a step that has not passed, and for any that tests no module.
func (p *Passes) recallLoad(s step) loaded {
	if p == nil {
		return loaded{}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.byModule[s]
}

func (p *Passes) noteLoad(l loaded) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byModule == nil {
		p.byModule = map[step]loaded{}
	}
	p.byModule[l.step] = l
}

// resultsOf is runSteps for the steps that have not passed with the same inputs. Those are from before the run, so
// a change during it causes another.
func (c Checker) resultsOf(ctx context.Context, service string, steps []step, inputs func() string) ([]stepResult, error) {
	before := inputs()
	if results, known := c.Passes.recall(service, before, steps); known {
		return results, nil
	}
	var due []step
	var kept []stepResult
	for _, s := range steps {
		if l := c.Passes.recallLoad(s); l.inputs != "" && l.inputs == c.loadInputs(l.stepResult) {
			kept = append(kept, l.stepResult)
		} else {
			due = append(due, s)
		}
	}
	results, err := c.runSteps(ctx, service, due)
	var loads []loaded
	for _, r := range results {
		if r.Kind == moduleLoads && r.state() == signals.Works && len(r.libraries) > 0 {
			loads = append(loads, loaded{r, c.loadInputs(r)})
		}
	}
	if len(loads) > 0 && inputs() == before { // the libraries are known only after the run
		for _, l := range loads {
			c.Passes.noteLoad(l)
		}
	}
	results = append(results, kept...)
	c.Passes.note(service, before, results)
	return results, err
}

// loadInputs returns a text that changes with a module, its libraries, their directories, and the loader's settings.
func (c Checker) loadInputs(r stepResult) string {
	files := append(c.glob("/etc/ld.so.*"), r.Subject)
	for _, library := range r.libraries {
		files = append(files, library, path.Dir(library))
	}
	return c.stamp(slices.Compact(slices.Sorted(slices.Values(files))))
}

// commonInputs are the package databases, the accounts, and the settings of the loader and of PAM's usual modules.
var commonInputs = []string{"/var/lib/dpkg/status", "/var/lib/dpkg/updates", "/var/lib/rpm/Packages", "/var/lib/rpm/rpmdb.sqlite", "/usr/lib/sysimage/rpm/rpmdb.sqlite",
	"/var/lib/rpm/rpmdb.sqlite-wal", "/usr/lib/sysimage/rpm/rpmdb.sqlite-wal", // any reader can keep a change in there
	"/etc/passwd", "/etc/shadow", "/etc/group", "/etc/nsswitch.conf", "/etc/login.defs", "/etc/sudo.conf", "/etc/security/*", "/etc/ld.so.*"}

// inputs returns a text that changes with any file that the tests of a service depend on, and with its mode and owner.
func (c Checker) inputs(s pamService, modules stack) string {
	everyModule := modules.moduleFiles(func(module) bool { return true })
	return c.stamp(slices.Concat(c.glob(commonInputs...), c.rules(s, modules), modules.files, everyModule, []string{s.Program}))
}

func (c Checker) stamp(files []string) string {
	var text strings.Builder
	for _, name := range files {
		var file unix.Stat_t
		err := unix.Stat(c.path(name), &file)
		fmt.Fprintln(&text, name, file.Ino, file.Size, file.Ctim, err)
	}
	return text.String()
}
