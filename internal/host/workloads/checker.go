package workloads

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/signals"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Checker asks the runtimes of one host.
type Checker struct {
	Root string
	// Ask runs a program in the agent's sandbox, and Run outside it.
	Ask, Run boot.Runner
}

const (
	// maxWorkloads bounds the workloads that are inspected in one runtime.
	maxWorkloads = 256
	// askLimit is the time for the answers of one runtime.
	askLimit = 20 * time.Second
	// maxText bounds a name or an error from a runtime.
	maxText = 200
	// healthPrefix makes the name of a container's subject that of its health check.
	healthPrefix = "health check of "
)

// Find returns a subject for each workload that runs, and for each health check. The most important come first.
func (c *Checker) Find(ctx context.Context, _ signals.Query) (signals.Readings, error) {
	all, err := c.running(ctx)
	var lasting, checks, oneOffs signals.Readings
	programs := map[string][]string{}
	for _, w := range all {
		if _, known := programs[w.Runtime]; !known {
			programs[w.Runtime] = c.programsOf(w.Runtime)
		}
		files := programs[w.Runtime]
		switch restless := w.Restarts > 0 && time.Since(w.Started) < time.Hour; {
		case restless:
		case w.OneOff:
			oneOffs = append(oneOffs, readingOf(w, w.title, files))
		default:
			lasting = append(lasting, readingOf(w, w.title, files))
			if w.Health = w.health.status != ""; w.Health {
				checks = append(checks, readingOf(w, healthPrefix+w.title, files))
			}
		}
	}
	return slices.Concat(lasting, checks, oneOffs), err
}

func readingOf(w workload, name string, files []string) signals.Reading {
	target, _ := json.Marshal(w.origin) // it has only plain fields
	subject := signals.Subject{Kind: signals.Workloads, Unit: w.Owner, Name: wire.Line(name, maxText)}
	if w.Runtime != podmanName { // it has no daemon
		subject.Unit = cmp.Or(w.Owner, w.Daemon)
	}
	return signals.Reading{Subject: subject, Target: string(target), Files: files}
}

// running returns the workloads of all runtimes, each runtime's in the order of their starts.
func (c *Checker) running(ctx context.Context) (all []workload, failure error) {
	for _, p := range products {
		found, err := c.runningIn(ctx, p)
		if err != nil {
			failure = errors.Join(failure, fmt.Errorf("ask %s: %w", p.name, err))
		}
		all = append(all, found...)
	}
	return all, failure
}

func (c *Checker) runningIn(ctx context.Context, p product) ([]workload, error) {
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	seen := time.Now()
	r, daemon, err := c.open(ctx, p)
	idle := p.name == podmanName && !c.podmanRuns()
	if r == nil || idle {
		return nil, err
	}
	all, err := r.list(ctx)
	if err != nil {
		return nil, err
	}
	var names []string
	for i := range all {
		w := &all[i]
		w.Runtime, w.Seen, w.Daemon = p.name, seen, cmp.Or(w.Daemon, daemon)
		names = append(names, w.Daemon, w.Owner)
	}
	names = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(names))), func(name string) bool { return name == "" })
	units, err := unit.Describe(ctx, c.Ask, names)
	if err != nil {
		return nil, err
	}
	for i := range all {
		all[i].origin = all[i].withUnits(units)
	}
	slices.SortStableFunc(all, func(a, b workload) int { return a.Started.Compare(b.Started) })
	return all, nil
}

// withUnits corrects what a runtime says of a workload by what systemd says of its daemon and its owner.
func (o origin) withUnits(units []unit.Details) origin {
	byName := func(name string) unit.Details {
		if i := slices.IndexFunc(units, func(u unit.Details) bool { return u.Name == name }); i >= 0 {
			return units[i]
		}
		return unit.Details{}
	}
	owner := byName(o.Owner)
	switch {
	case owner.MainPID == 0: // podman-compose names a unit whether or not that runs
		o.Owner, o.AtBoot = "", o.AtBoot && byName(o.Daemon).Enabled
	case owner.Job:
		o.Owner, o.OneOff = "", true
	default:
		o.OneOff, o.AtBoot = false, owner.Enabled
	}
	return o
}

// open returns a runtime and the name of its daemon, or nil if that does not run. A request would start an idle one.
func (c *Checker) open(ctx context.Context, p product) (runtime, string, error) {
	for _, d := range p.daemons {
		socket := filepath.Join(c.Root, d.socket)
		if _, err := os.Stat(socket); err != nil {
			continue
		}
		units, err := unit.Describe(ctx, c.Ask, []string{d.unit})
		if err != nil {
			return nil, "", err
		}
		if len(units) == 1 && units[0].Active {
			return p.open(c, socket), d.unit, nil
		}
	}
	if len(p.daemons) == 0 {
		return p.open(c, ""), "", nil
	}
	return nil, "", nil
}

// look is one subject with what its runtime says of it now.
type look struct {
	signals.Reading
	was     origin
	now     workload
	change  change
	runtime runtime
	finding finding
}

// Read returns the state of some workloads. It starts none.
func (c *Checker) Read(ctx context.Context, q signals.Query, earlier signals.Readings) (all signals.Readings) {
	for _, l := range c.lookAt(ctx, q, earlier) {
		all = append(all, l.With(l.finding.state, wire.Line(l.finding.detail, 2*maxText)))
	}
	return all
}

func (c *Checker) lookAt(ctx context.Context, q signals.Query, earlier signals.Readings) (all []look) {
	for _, p := range products {
		var looks []look
		for _, r := range earlier {
			var was origin
			if json.Unmarshal([]byte(r.Target), &was) == nil && was.Runtime == p.name {
				looks = append(looks, look{Reading: r, was: was})
			}
		}
		if len(looks) > 0 {
			c.inspect(ctx, p, q, looks)
			all = append(all, judged(looks)...)
		}
	}
	return all
}

// inspect completes some looks at the workloads of one product, apart from their findings.
func (c *Checker) inspect(ctx context.Context, p product, q signals.Query, looks []look) {
	origins := map[string]origin{}
	for _, l := range looks {
		origins[l.was.ID] = l.was
	}
	limited, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	r, _, err := c.open(limited, p)
	var present map[string]workload
	if r != nil {
		present, err = r.inspect(limited, slices.Collect(maps.Values(origins)))
	}
	changeFor := c.changeTo(ctx, p, q)
	for i := range looks {
		l := &looks[i]
		l.runtime, l.now, l.change = r, present[l.was.ID], changeFor(l.was)
		l.change.failed = slices.Contains(q.Failed, l.Subject)
		l.change.witness = q.Witness.Unit == l.Unit && strings.TrimPrefix(q.Witness.Name, healthPrefix) == l.Name
		switch {
		case err != nil:
			l.now = workload{phase: runtimeHung}
		case r == nil && (p.stopsWorkloads || q.Rebooted):
			l.now = workload{phase: runtimeDown}
		case r == nil:
			l.now = workload{phase: halted} // it may still run, and nobody can tell
		}
	}
}

// judged adds the findings to the looks at one runtime. While someone has taken a workload away, as in a deployment or
// a backup, the others may fail for lack of it.
func judged(looks []look) []look {
	disturbed := false
	for i, l := range looks {
		looks[i].finding = judge(l.was, l.now, l.change)
		disturbed = disturbed || leftByOthers(l.was, l.now, looks[i].finding)
	}
	for i, l := range looks {
		if disturbed && l.finding.inside {
			looks[i].finding = finding{needsStart: l.finding.needsStart}
		}
	}
	return looks
}
