package converge

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/trail"
	"github.com/afloat-project/afloat/internal/model/vendors"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// load is the way to a live patch that is not loaded. Each check returns
// false to let it pass; the order matters: what forbids it for good comes first,
// what only delays it comes last, and the bundle is fetched in between.
func (t *turn) load() bool {
	for _, check := range []func() bool{
		t.once, t.withdrawn, t.foreign, t.fetched, t.fits, t.named, t.tries, t.doubted, t.settled,
		t.tooManyLoads, t.permitted, t.uncheckedLoad, t.probed, t.makeWay,
	} {
		if check() {
			return true
		}
	}
	m := t.o.Bundles[t.target].Manifest
	r := t.record(RecordIntent)
	r.Order, r.Digest, r.Module = t.order, t.target, t.module
	r.Permit, r.Trail, r.Detached, r.Beyond = t.permitToUse(), trail.Of(m), m.Detached, t.beyond()
	return t.do(Action{Kind: Load, Phase: wire.PhaseApplying, Digest: t.target, Module: t.module, Record: r, Reason: "loading " + m.Name})
}

// once refuses a second load for one order in one boot, so that the agent never retries blindly.
func (t *turn) once() bool {
	if !slices.Contains(t.j.Loads, Key{t.o.Boot, t.order}) {
		return false
	}
	return t.wait(wire.PhaseFailed, 0, "the live patch was loaded earlier in this boot and is gone; the agent does not load it twice for the same order")
}

func (t *turn) withdrawn() bool {
	switch {
	case t.o.Bundles[t.target].Withdrawn:
		return t.refuse("cannot load bundle %s: the publisher has withdrawn it", t.target.Short())
	case t.level.keeps: // the server's word does not count here
		return false
	case slices.Contains(t.j.Withdrawn, t.target), slices.Contains(t.j.Desired.Withdrawn, t.target):
		return t.refuse("cannot load bundle %s: it was withdrawn on the server", t.target.Short())
	}
	return false
}

// foreign refuses a load whose atomic replace would unload another party's live patch.
func (t *turn) foreign() bool {
	if conflict := t.j.Conflict(*t.o); conflict != "" {
		return t.refuse("cannot load bundle %s: %s", t.target.Short(), conflict)
	}
	return false
}

// Conflict says which patches of others rule out a live patch of afloat's, or returns "". Ksplice and
// KernelCare rewrite kernel code themselves, so only their modules give them away.
func (j Journal) Conflict(o Observed) string {
	if vendor := vendors.InKernel(nil, o.Modules); vendor != "" {
		return fmt.Sprintf("the kernel is patched by %s, which cannot share it with another live patch", vendor)
	}
	if names := j.Foreign(o.Patches); len(names) > 0 {
		return fmt.Sprintf("the host already has live patch %s, which afloat did not load", strings.Join(names, ", "))
	}
	return ""
}

// Foreign names the live patches in the kernel that afloat did not load.
func (j Journal) Foreign(patches []Patch) []string {
	var names []string
	for _, p := range patches {
		if j.loadedAt(p.Name) < 0 && (j.Open == nil || j.Open.Module != p.Name) {
			names = append(names, p.Name)
		}
	}
	return names
}

func (t *turn) fetched() bool {
	b := t.o.Bundles[t.target]
	switch {
	case b.Refused != "":
		return t.refuse("cannot load bundle %s: %s", t.target.Short(), b.Refused)
	case b.Manifest != nil:
		return false
	case b.Failing != "" && t.now < b.Retry:
		return t.wait(wire.PhaseWaiting, b.Retry-t.now, "cannot download bundle %s yet: %s", t.target.Short(), b.Failing)
	}
	return t.do(Action{Kind: Fetch, Phase: wire.PhaseApplying, Digest: t.target, Reason: "downloading bundle " + t.target.Short()})
}

func (t *turn) fits() bool {
	m := t.o.Bundles[t.target].Manifest
	if t.order.Local != 0 && m.Kernel.Mismatch(t.o.Kernel) != "" && t.o.Kernel.HasUpstream(m.FixedIn()) {
		return t.wait(wire.PhaseIdle, 0, "%s is retired: kernel %s has its fixes", m.Name, t.o.Kernel.Release)
	}
	if reason := Unfit(*m, *t.o); reason != "" {
		return t.refuse("cannot load %s: %s", m.Name, reason)
	}
	return false
}

// Unfit says why a bundle can never be loaded on this host, or "".
func Unfit(m bundle.Manifest, o Observed) string {
	switch mismatch := m.Kernel.Mismatch(o.Kernel); {
	case m.Kind != bundle.KindLive:
		return fmt.Sprintf("the bundle is of kind %q, not a live patch", m.Kind)
	case mismatch != "":
		return "the bundle was built for another kernel: " + mismatch
	case !m.Replace:
		return "the live patch was built without atomic replace"
	}
	return otherModule(&m, &o)
}

// otherModule names a module of the host that only has the name of one that the live patch is for.
func otherModule(m *bundle.Manifest, o *Observed) string {
	for _, want := range m.Modules {
		if id, known := o.Builds[want.Name]; known && id != want.BuildID {
			return fmt.Sprintf("the host has a different build of module %s than the live patch was built for (build ID %q, expected %q)", want.Name, id, want.BuildID)
		}
	}
	return ""
}

// named finds a name for the module that the kernel does not have yet: what was
// loaded before in this boot may still be there.
func (t *turn) named() bool {
	b := t.o.Bundles[t.target]
	taken := 0
	for name := range b.Manifest.ModuleNames(b.Signed) {
		if !slices.Contains(t.o.Modules, name) && t.patch(name) == nil {
			t.module = name
			return false
		}
		taken++
	}
	return t.refuse("cannot load %s again until the host reboots: the kernel already has a module under each name that the patch can use (%d)",
		b.Manifest.Name, taken)
}

func (t *turn) tries() bool {
	if t.j.TryKey == (Key{t.o.Boot, t.order}) && t.j.Tries >= maxTries {
		return t.wait(wire.PhaseFailed, 0, "loading the live patch failed %d times in this boot", t.j.Tries)
	}
	return false
}

// settled waits for any transition: the kernel allows one at a time.
func (t *turn) settled() bool {
	for _, p := range t.o.Patches {
		if p.Transition {
			return t.wait(wire.PhaseApplying, soon, "waiting for the kernel to finish the transition of live patch %s", p.Name)
		}
	}
	return false
}

// tried has the host's probes run, to compare them with those after the load. The way back to what
// ran here before does not wait for that.
func (t *turn) tried() bool {
	if tried := t.o.Trials; tried == nil || t.returns() || t.suffers() || tried.Of == t.target && tried.Before && !tried.After {
		return false
	}
	return t.do(Action{Kind: Trial, Phase: wire.PhaseApplying, Digest: t.target, After: soon * 5, Reason: "running baseline health checks before loading the live patch"})
}

// returns says that a rollout takes the host back to what ran here before it. One that brings the same
// live patch anew has it tried anew: it may have been taken off for a reason.
func (t *turn) returns() bool {
	by := t.j.Desired.Rollout
	return t.ranBefore() && (by == "" || slices.ContainsFunc(t.j.Ran, func(p Past) bool { return p.Rollout == by && p.Digest != t.target }))
}

// suffers says that the kernel had a fault with what is loaded: that has to go at once.
func (t *turn) suffers() bool {
	return slices.ContainsFunc(t.j.Loaded, func(p LoadedPatch) bool { return t.crashed(p.Digest) })
}

// permitted holds what would start something new without a valid permit. It
// comes last, so that the bundle is on the disk when the permit arrives.
func (t *turn) permitted() bool {
	if !t.needsPermit() {
		return false
	}
	return t.holdsPermit(wire.PhaseWaiting)
}

// holdsPermit waits, in the given phase, unless a valid permit for the order's
// rollout is held.
func (t *turn) holdsPermit(phase wire.Phase) bool {
	p, rollout := t.o.Permit, t.j.Desired.Rollout
	switch used := t.j.Permit; {
	case p == nil || p.Rollout != rollout:
		return t.wait(phase, 0, "waiting for the server's permission to start rollout %s", rollout)
	case p.Epoch < t.j.Epoch:
		return t.wait(phase, 0, "waiting for new permission to start rollout %s: the last one came from a former leader (epoch %d)", rollout, p.Epoch)
	case used != nil && used.Rollout == rollout && used.Epoch == p.Epoch && p.Seq < used.Seq:
		return t.wait(phase, 0, "waiting for new permission to start rollout %s: the last one is older than one already used", rollout)
	case t.now >= p.Until:
		return t.wait(phase, 0, "waiting for new permission to start rollout %s: the last one expired", rollout)
	}
	return false
}

// permitToUse is the permit that loading the target uses up to its seq, or nil.
func (t *turn) permitToUse() *Permit {
	if !t.needsPermit() {
		return nil
	}
	return t.o.Permit
}

// needsPermit: a rollout's new live patch does. The owner's own decision, what
// is proven here, going back to what ran here before, and what another was
// taken off for already do not.
func (t *turn) needsPermit() bool {
	if t.order.Local != 0 || t.j.Desired.Rollout == "" || t.madeWay() || t.level.keeps {
		return false
	}
	if k := t.j.Kept; k != nil && k.Digest == t.target && k.Proven {
		return false
	}
	return !t.ranBefore()
}

// ranBefore says that the target was applied here under an earlier order.
func (t *turn) ranBefore() bool {
	return slices.ContainsFunc(t.j.Ran, func(p Past) bool { return p.Digest == t.target && p.Order != t.order })
}

func (t *turn) refuse(format string, args ...any) bool {
	t.wait(wire.PhaseRefused, time.Minute, format, args...)
	t.out.Digest = t.target
	t.out.Refusal = refusal("bundle", t.target, t.order.Generation, t.out.Reason)
	return true
}
