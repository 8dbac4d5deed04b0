package main

import (
	"context"
	"os"
	"path/filepath"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/agent/update"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

type manager struct{ pkgmgr.Manager }

func (manager) Prepare(context.Context, *packages.Set) (pkgmgr.Transaction, error) {
	t := filled[pkgmgr.Transaction]()
	t.Changes[0].Image = "" // a kernel would need a boot loader
	t.Units = []pkgmgr.Unit{{}, {Needs: []int{0}}}
	t.Changes = append([]pkgmgr.Change{{Package: packages.Package{Name: "lib", Arch: "all", Version: "2"}, Source: "lib", File: "lib"}}, t.Changes...)
	return t, nil
}

// main writes a transaction with units, and a journal whose checkpoint and records have a plan and a search.
func main() {
	ctx, set := context.Background(), new(filled[packages.Set]())
	order := packages.Order{Set: set.Digest()}
	u := update.New(update.Config{State: fixtureDir}, update.Host{Manager: manager{}, Platform: func() (packages.Platform, error) { return set.Platform, nil }})
	checked(u.Offer(set, order))
	tx := checked(u.Prepare(ctx, "n", order, "6.1.0-55-amd64", nil)).Tx

	j := &disk.Journal{Dir: fixtureDir}
	add := func(kind converge.RecordKind, nonce string, step converge.Step) {
		state := filled[converge.Update]()
		state.Nonce, state.Of.Nonce, state.Of.Tx, state.Step, state.Undo = nonce, nonce, tx, step, step == converge.StepBooting
		state.Restored = false
		plan := filled[converge.Plan]()
		plan.Nonce = nonce
		ensure(j.Do(ctx, func(t *disk.Tx) error {
			return t.Append(converge.Record{Kind: kind, Boot: "boot-1", Uptime: 1, Nonce: nonce, Action: wire.ActionPackages, Update: &state, Plan: &plan})
		}))
	}
	ensure(j.Do(ctx, func(t *disk.Tx) error {
		return t.Append(converge.Record{Kind: converge.RecordBoot, Boot: "boot-1", Clean: true})
	}))
	add(converge.RecordUpdateBegun, "n1", converge.StepChange)
	for size := int64(0); ; { // until the journal is compacted
		add(converge.RecordUpdate, "n1", converge.StepWatch)
		now := checked(os.Stat(filepath.Join(fixtureDir, "journal"))).Size()
		if now < size {
			break
		}
		size = now
	}
	add(converge.RecordUpdateBegun, "n2", converge.StepChange)
	add(converge.RecordUpdate, "n2", converge.StepBooting)
	ensure(os.Remove(filepath.Join(fixtureDir, "lock")))
	emitJSON("contents.json", j.State)
}
