package control

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// eventfulFleet plays rollouts, reverts, joins and revocations by a seed. It calls between before
// each decision, and between each decision and its record.
func eventfulFleet(t *testing.T, seed uint64, between func(*lab)) *lab {
	l, dice := newPackageLab(t, 24), rand.New(rand.NewPCG(seed, 0)) //nolint:gosec // it must repeat
	const limits = "unavailable: 25%\nrate: 6 per 1h\nbudgets: [{name: racks, groupBy: rack, unavailable: 2}]\n" + canaryThenAll
	policies := []string{toNewKernel + limits, "name: p\ntarget: {packages: security}\n" + limits, "name: l\ntarget: {live: good}\n" + canaryThenAll}
	for step := range 150 {
		id := l.ids[dice.IntN(len(l.ids))]
		switch dice.IntN(14) {
		case 0:
			l.try(state.Command{Verb: state.Start, Policy: policies[dice.IntN(len(policies))]})
		case 1:
			verbs := []state.Verb{state.Pause, state.Resume, state.Resume, state.Revert}
			l.try(state.Command{Verb: verbs[dice.IntN(len(verbs))], Rollout: fmt.Sprint("r", 1+dice.IntN(1+l.s.Begun)), Reason: "a test"})
		case 2:
			g := l.join(fleet.HostID(fmt.Sprint("a", dice.IntN(100), "-", step)), fleet.Labels{"rack": "r1"})
			g.report.Abilities, g.report.Kinds = wire.Actions(), wire.Actions()
		case 3:
			l.v.Forget(id)
		case 4:
			l.hosts[id].silent = dice.IntN(2) == 0
		}
		l.now = l.now.Add(time.Duration(dice.IntN(120)) * time.Second)
		for _, id := range l.ids {
			if g := l.hosts[id]; !g.silent {
				l.obey(id, g)
				l.v.Report(g.report, l.now)
			}
		}
		for {
			between(l)
			rec := Decide(l.s, l.v, l.now)
			if rec.Empty() {
				break
			}
			between(l)
			l.commit(rec)
		}
	}
	return l
}

// try carries out a command, unless it is refused.
func (l *lab) try(c state.Command) {
	c.By = "op"
	if rec, err := command.Do(l.s, l.v.Inventory, c, l.now); err == nil {
		l.commit(rec)
	}
}

// query calls one of the functions that answer operators.
func (l *lab) query(dice *rand.Rand) {
	id, host := fmt.Sprint("r", 1+dice.IntN(1+l.s.Begun)), l.ids[dice.IntN(len(l.ids))]
	queries := []func(){
		func() { explain.StatusOf(l.s, l.v, id, l.now) },
		func() { explain.Explain(l.s, l.v, host, l.now) },
		func() { explain.EvidenceOf(l.s, l.v, id, l.now) },
		func() { explain.RestOf(l.s, l.v, id, l.now) },
		func() { explain.Barred(l.s, l.v, l.ids, l.now) },
		func() { explain.Shortfalls(l.s, l.v, l.now) },
		func() { explain.Stalls(l.s, l.v, l.now) },
	}
	queries[dice.IntN(len(queries))]()
}

func recordsOf(l *lab) (all []string) {
	for _, data := range l.log {
		all = append(all, string(data))
	}
	return all
}

func TestQueriesChangeNoRecordAndCauseNoRebuild(t *testing.T) {
	for seed := range uint64(12) {
		dice := rand.New(rand.NewPCG(seed, 1)) //nolint:gosec // it must repeat
		quiet := eventfulFleet(t, seed, func(*lab) {})
		watched := eventfulFleet(t, seed, func(l *lab) {
			for range dice.IntN(4) {
				prepares := !l.v.Admitting(l.s) && dice.IntN(2) == 0 // as the server does before it lets a query in
				for prepares && !Prepare(l.s, l.v, l.now, index.Work(1+dice.IntN(9)), func(*rollout.Rollout) bool { return true }) {
				}
				l.query(dice)
			}
		})
		if diff := cmp.Diff(recordsOf(quiet), recordsOf(watched)); diff != "" || len(quiet.log) < 20 {
			t.Fatalf("seed %d: %d records (-without queries +with):\n%s", seed, len(quiet.log), diff)
		}
		if quiet.v.Builds() != watched.v.Builds() {
			t.Errorf("seed %d: the index was built %d times, and %d times with queries", seed, quiet.v.Builds(), watched.v.Builds())
		}
	}
}

// The control of the test above: an update during a write discards the index. The limits must hold all the same.
func TestUpdateDuringAWriteRebuilds(t *testing.T) {
	quiet := eventfulFleet(t, 0, func(*lab) {})
	updated := eventfulFleet(t, 0, func(l *lab) { Prepare(l.s, l.v, l.now, 1000, nil) })
	if diff := cmp.Diff(recordsOf(quiet), recordsOf(updated)); diff != "" {
		t.Errorf("(-without the updates +with):\n%s", diff)
	}
	if updated.v.Builds() <= quiet.v.Builds() {
		t.Errorf("built %d times, and %d times without the updates", updated.v.Builds(), quiet.v.Builds())
	}
}

func TestJoinsAndRevocationsKeepTheIndexAndTheSlots(t *testing.T) {
	l := newLab(t, 20)
	id := l.start("good", canaryThenAll)
	l.tick(time.Minute)
	builds, slot := l.v.Builds(), l.v.Host("h9").Place
	l.join("a-first-by-id", nil)
	l.v.Forget("h19")
	l.ids = slices.DeleteFunc(l.ids, func(id fleet.HostID) bool { return id == "h19" })
	l.tick(time.Minute)
	if l.v.Builds() != builds || l.v.Host("h9").Place != slot {
		t.Errorf("built %d more times, and h9 moved from slot %d to %d", l.v.Builds()-builds, slot, l.v.Host("h9").Place)
	}
	l.tick(time.Hour)
	if st, _ := explain.StatusOf(l.s, l.v, id, l.now); st.Tally.Have != 20 || l.v.Hosts()[0] != "a-first-by-id" {
		t.Errorf("%d hosts have the patch, of %v", st.Tally.Have, l.v.Hosts())
	}
}

func TestDecideFinishesAHalfBuiltIndex(t *testing.T) {
	for seed := range uint64(6) {
		dice := rand.New(rand.NewPCG(seed, 2)) //nolint:gosec // it must repeat
		want := eventfulFleet(t, seed, func(*lab) {})
		got := eventfulFleet(t, seed, func(l *lab) {
			if !l.v.Admitting(l.s) {
				Prepare(l.s, l.v, l.now, index.Work(dice.IntN(60)), nil) // it may stop halfway
			}
		})
		if diff := cmp.Diff(recordsOf(want), recordsOf(got)); diff != "" {
			t.Fatalf("seed %d (-at once +in steps):\n%s", seed, diff)
		}
	}
}

func TestPrepareReadsManyReportsInSteps(t *testing.T) {
	l := newLab(t, 2*maxHosts)
	l.hosts["h7"].report.Generation = 5 // ahead of the state, which needs a record
	for _, id := range l.ids {
		l.v.Report(l.hosts[id].report, l.now)
	}
	steps := 1
	for ; !Prepare(l.s, l.v, l.now, 1000, nil); steps++ {
	}
	unread := len(l.v.Last(l.s, l.now).Index.Unread)
	if rec := l.decide(); steps < 6 || unread > maxHosts+1 || len(rec.Adopts) != 1 {
		t.Errorf("%d steps left %d reports, which gave %+v", steps, unread, rec)
	}
}

// admissionBeingStored returns a lab whose index has admitted hosts, and their record.
func admissionBeingStored(t *testing.T, policy string) (*lab, state.Record) {
	l := newRebootLab(t, 20)
	l.try(state.Command{Verb: state.Start, Policy: policy})
	rec := Decide(l.s, l.v, l.now)
	for ; len(rec.Moves) == 0; rec = Decide(l.s, l.v, l.now) {
		l.commit(rec)
	}
	return l, rec
}

func TestHostThatIsRevokedWhileItsAdmissionIsStoredIsNoticed(t *testing.T) {
	l, rec := admissionBeingStored(t, toNewKernel+canaryThenAll)
	canary := rec.Moves[0].Hosts[0]
	l.v.Forget(canary)
	Prepare(l.s, l.v, l.now, 1000, nil) // the store is slow
	l.commit(rec)
	if revoked := l.v.At(l.s, l.now).Index.Revoked; !slices.Contains(revoked, canary) {
		t.Errorf("the index lists %v as revoked, without %s", revoked, canary)
	}
}

func TestRateHoldsIfAPanicDiscardsTheIndexDuringAWrite(t *testing.T) {
	l, rec := admissionBeingStored(t, toNewKernel+"waves: [{size: 100%}]\nunavailable: 50%\nrate: 2 per 1h\n")
	l.v.Reset()
	Prepare(l.s, l.v, l.now, 1000, nil)
	if !l.v.MayLackAdmissions(l.s) {
		t.Error("the index seems to know all admissions")
	}
	l.commit(rec)
	if next := l.decide(); len(next.Moves) > 0 {
		t.Errorf("after two starts in this hour: %+v", next.Moves)
	}
}
