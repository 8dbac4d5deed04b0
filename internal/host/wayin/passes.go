package wayin

import (
	"context"
	"fmt"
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

// resultsOf is runSteps, unless all steps have passed with the same inputs. Those are from before the run, so
// a change during it causes another.
func (c Checker) resultsOf(ctx context.Context, service string, steps []step, inputs string) ([]stepResult, error) {
	if results, known := c.Passes.recall(service, inputs, steps); known {
		return results, nil
	}
	results, err := c.runSteps(ctx, service, steps)
	c.Passes.note(service, inputs, results)
	return results, err
}

// commonInputs are the package databases, the accounts, and the settings of the loader and of PAM's usual modules.
var commonInputs = []string{"/var/lib/dpkg/status", "/var/lib/dpkg/updates", "/var/lib/rpm/Packages", "/var/lib/rpm/rpmdb.sqlite", "/usr/lib/sysimage/rpm/rpmdb.sqlite",
	"/var/lib/rpm/rpmdb.sqlite-wal", "/usr/lib/sysimage/rpm/rpmdb.sqlite-wal", // any reader can keep a change in there
	"/etc/passwd", "/etc/shadow", "/etc/group", "/etc/nsswitch.conf", "/etc/login.defs", "/etc/sudo.conf", "/etc/security/*", "/etc/ld.so.*"}

// inputs returns a text that changes with any file that the tests of a service depend on, and with its mode and owner.
func (c Checker) inputs(s pamService, modules stack) string {
	var text strings.Builder
	everyModule := modules.moduleFiles(func(module) bool { return true })
	for _, name := range slices.Concat(c.glob(commonInputs...), c.rules(s, modules), modules.files, everyModule, []string{s.Program}) {
		var file unix.Stat_t
		err := unix.Stat(c.path(name), &file)
		fmt.Fprintln(&text, name, file.Ino, file.Size, file.Ctim, err)
	}
	return text.String()
}
