// Package readers has the controls of TestReadersChangeNothing, which checks each function alone.
// It must report those named Writes..., and none named Reads.... The suffix InSubsystem stands for a package that may also write.
package readers

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sort"
	"time"

	"github.com/afloat-project/afloat/internal/engine/control"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/server/loop"
)

func WritesField(f *loop.Fleet)        { f.State.Begun = 0 }
func WritesByIncrement(f *loop.Fleet)  { f.State.Begun++ }
func WritesWholeStruct(f *loop.Fleet)  { *f.State = state.State{} }
func WritesMapEntry(f *loop.Fleet)     { f.State.BadTargets["x"] = state.Bad{} }
func WritesElement(f *loop.Fleet)      { f.State.RolloutIDs[0] = "" }
func WritesByClear(f *loop.Fleet)      { clear(f.State.BadTargets) }
func WritesByDelete(f *loop.Fleet)     { delete(f.Inventory.ByID, "h") }
func WritesByCopy(f *loop.Fleet)       { copy(f.State.RolloutIDs, []string{"r1"}) }
func WritesByAppend(f *loop.Fleet)     { _ = append(f.State.RolloutIDs[:0], "r1") }
func WritesBySlicesSort(f *loop.Fleet) { slices.Sort(f.Inventory.Hosts()) }
func WritesBySort(f *loop.Fleet) {
	sort.Slice(f.State.RolloutIDs, func(i, j int) bool { return i > j })
}
func WritesByFilter(f *loop.Fleet)   { _ = slices.Delete(f.State.RolloutIDs, 0, 1) }
func WritesByMapsCopy(f *loop.Fleet) { maps.Copy(f.State.BadTargets, map[string]state.Bad{}) }
func WritesByDecoding(f *loop.Fleet) { _ = json.Unmarshal(nil, f.State.Rollout("r1")) }
func WritesDeferred(f *loop.Fleet)   { defer clear(f.State.BadTargets) }

func WritesByMethod(f *loop.Fleet)            { f.State.Rollout("r1").PauseRevert("", time.Time{}) }
func WritesByApply(s *state.State)            { _ = s.Apply(state.Record{}) }
func WritesByEmbeddedMethod(f *loop.Fleet)    { f.Index.Forget("h") }
func WritesIndex(f *loop.Fleet)               { f.Index.At(f.State, time.Time{}) }
func WritesByEngineFunction(f *loop.Fleet)    { control.Decide(f.State, f.Index, time.Time{}) }
func WritesByHelper(f *loop.Fleet)            { reset(f.State.BadTargets) }
func WritesByInterface(f *loop.Fleet)         { pauser(f.State.Rollout("r1")).PauseRevert("", time.Time{}) }
func WritesElementOfCopy(f *loop.Fleet)       { f.State.Rollouts()[0].Reason = "" }
func WritesValueOfClone(f *loop.Fleet)        { maps.Clone(f.State.Standing)["p"].Suspended = "" }
func WritesFallback(f *loop.Fleet)            { cmp.Or(f.State.Decided("h"), &state.Host{}).Reason = "" }
func WritesThroughMoment(f *loop.Fleet)       { f.Index.Read(f.State, time.Time{}).State.Begun++ }
func WritesInHelperInSubsystem(f *loop.Fleet) { f.State.Begun++ }

type pauser interface{ PauseRevert(string, time.Time) }

func reset[K comparable, V any](m map[K]V) { clear(m) }

func WritesByMethodValue(f *loop.Fleet) {
	each([]string{"why"}, f.State.Rollout("r1").CallOffRevert)
}

func each(reasons []string, do func(string, time.Time)) {
	for _, why := range reasons {
		do(why, time.Time{})
	}
}

func WritesAlias(f *loop.Fleet, other bool) {
	blocks := map[string]state.Bad{}
	if other {
		blocks = f.State.BadTargets
	}
	alias := &blocks
	clear(*alias)
}

func WritesSliceOfStructCopy(f *loop.Fleet) {
	h := f.State.Host("h")
	h.Installs[0].Pick = ""
}

func WritesCopyThatMayBeShallow(f *loop.Fleet, deep bool) {
	h := f.State.Host("h")
	if deep {
		h.Installs = slices.Clone(h.Installs)
	}
	h.Installs[0].Pick = ""
}

func WritesCopyBeforeItsClone(f *loop.Fleet) {
	h := f.State.Host("h")
	h.Installs[0].Pick = ""
	h.Installs = slices.Clone(h.Installs)
}

func WritesClipped(f *loop.Fleet) { slices.Clip(f.State.RolloutIDs)[0] = "" }

func WritesHostOfIndex(f *loop.Fleet) {
	for _, x := range f.Index.Read(f.State, time.Time{}).Index.All() {
		x.Decided.Reason = ""
	}
}

func WritesInRange(f *loop.Fleet) {
	for _, p := range f.State.Standing {
		p.Suspended = ""
	}
}

func WritesInIterator(f *loop.Fleet) {
	for p := range maps.Values(f.State.Standing) {
		p.Suspended = ""
	}
}

func WritesInCallback(f *loop.Fleet) {
	_ = slices.ContainsFunc(f.State.Rollouts(), func(r *rollout.Rollout) bool { r.Reason = ""; return false })
}

type holder struct{ ids []string }

func (h *holder) sort() { slices.Sort(h.ids) }

func WritesThroughOwnStruct(f *loop.Fleet) { (&holder{f.State.RolloutIDs}).sort() }

func collect(into map[string]*rollout.Rollout, s *state.State) { into["r1"] = s.Rollout("r1") }

func WritesWhatAHelperCollected(f *loop.Fleet) {
	found := map[string]*rollout.Rollout{}
	collect(found, f.State)
	found["r1"].Reason = ""
}

func WritesAnswerOfTheEngine(f *loop.Fleet) {
	st, _ := explain.StatusOf(f.State, f.Index, "r1", time.Time{})
	slices.Reverse(st.Sets)
}

func WritesResultOfQuery(ctx context.Context, r loop.Reader) {
	ids, _ := loop.Look(ctx, r, func(f *loop.Fleet) ([]string, error) { return f.State.RolloutIDs, nil })
	slices.Reverse(ids)
}

func WritesCapturedInSubsystem(ctx context.Context, r loop.Reader) {
	var kept *rollout.Rollout
	_ = r.Inspect(ctx, func(s *state.State, _ *inventory.Inventory, _ time.Time) { kept = s.Rollout("r1") })
	kept.Reason = ""
}

func ReadsWithWriterInSubsystem(ctx context.Context, w loop.Writer) {
	_ = w.Edit(ctx, func(e *loop.Editor) { e.Inventory.Forget("h") })
}

func ReadsAndSortsClone(f *loop.Fleet)    { slices.Sort(slices.Clone(f.State.RolloutIDs)) }
func ReadsAndReversesOwn(f *loop.Fleet)   { slices.Reverse(f.State.Rollouts()) }
func ReadsAndAppendsToClip(f *loop.Fleet) { _ = append(slices.Clip(f.State.RolloutIDs), "r1") }
func ReadsAndClearsClone(f *loop.Fleet)   { clear(f.State.BlockedVersions().Targets) }

func ReadsAndChangesCopy(f *loop.Fleet) {
	h := f.State.Host("h")
	h.Reason, h.Installs = "", slices.Clone(h.Installs)
	h.Installs[0].Pick = ""
}

func ReadsAndChangesOwnState(f *loop.Fleet) {
	own := state.New()
	own.Begun = f.State.Begun
	_ = own.Apply(state.Record{})
}
