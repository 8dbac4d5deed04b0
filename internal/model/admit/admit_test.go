package admit

import (
	"testing"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/peers"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

func TestDecide(t *testing.T) {
	const next, operator = verdict.NextRun, verdict.Operator
	var (
		once    = verdict.Evidence{Symptom: verdict.Symptom{Code: verdict.UnitFailed}, Failures: 1, Cures: 1, Isolated: true}
		proof   = once.Then(once)
		noBoot  = verdict.Evidence{Symptom: verdict.Symptom{Code: verdict.BootFailed}, Failures: 1, Isolated: true}
		web     = []peers.Group{"nginx"}
		byOrder = Block{LaterRun: true}
		suspect = Block{&verdict.Ruling{Evidence: once}, true}
	)
	now := func(r verdict.Ruling) []Block { return []Block{{Ruling: &r}} }
	later := func(r verdict.Ruling) []Block { return []Block{{Ruling: &r, LaterRun: true}} }
	failed := func(e verdict.Evidence, attempts int) *Failure {
		return &Failure{Code: reason.PackageUnhealthy, Evidence: e, Attempts: attempts, LaterRun: true}
	}
	unjudged := func(code reason.Code, attempts int) *Failure {
		return &Failure{Code: code, Attempts: attempts, Unjudged: true, LaterRun: true}
	}
	notInstalled := &Failure{Code: reason.PackageInstallFailed, Evidence: proof, Attempts: 2, LaterRun: true}

	for _, tt := range []struct {
		name string
		c    Case
		want Answer
	}{
		{"nothing is known", Case{}, Answer{}},

		{"an operator's block", Case{Blocks: []Block{byOrder}, PeerIsTesting: true}, Answer{Blocked, ByBlock, 0, ""}},
		{"a suspect in the same run", Case{Blocks: now(verdict.Ruling{Evidence: once})}, Answer{Blocked, ByBlock, 0, next}},
		{"a suspect in a later run", Case{Blocks: []Block{suspect}}, Answer{Trial, ByBlock, 0, next}},
		{"a suspect after its last try", Case{Blocks: later(verdict.Ruling{Evidence: once, Tries: verdict.MaxTries})}, Answer{Blocked, ByBlock, 0, operator}},
		{"a suspect that did not boot", Case{Blocks: later(verdict.Ruling{Evidence: noBoot})}, Answer{Blocked, ByBlock, 0, operator}},
		{"proof from two hosts", Case{Blocks: later(verdict.Ruling{Evidence: proof})}, Answer{Blocked, ByBlock, 0, ""}},
		{"proof from one other host", Case{Blocks: later(verdict.Ruling{Evidence: proof, Lone: true})}, Answer{Trial, ByBlock, 0, ""}},
		{"a spared group", Case{Peers: "nginx", Blocks: now(verdict.Ruling{Evidence: proof, Spared: web})}, Answer{}},
		{"outside a narrow ruling", Case{Peers: "exim4", Blocks: now(verdict.Ruling{Evidence: proof, Failed: web, Narrow: true})}, Answer{}},
		{"a peer may clear the group", Case{Peers: "exim4", PeerIsTesting: true, Blocks: now(verdict.Ruling{Evidence: proof, Failed: web})}, Answer{Trial, ByBlock, 0, ""}},
		{"no peer clears a failed group", Case{Peers: "nginx", PeerIsTesting: true, Blocks: now(verdict.Ruling{Evidence: proof, Failed: web})}, Answer{Blocked, ByBlock, 0, ""}},
		{"a second block outranks a trial", Case{Blocks: []Block{suspect, byOrder}}, Answer{Blocked, ByBlock, 1, ""}},

		{"crashes in another shard", Case{CrashedElsewhere: true, Withdrawn: true}, Answer{Blocked, CrashedElsewhere, 0, ""}},
		{"withdrawn during a trial", Case{Blocks: []Block{suspect}, Withdrawn: true, Unproven: true}, Answer{Blocked, Withdrawn, 0, ""}},
		{"not proven", Case{Unproven: true, NotInArchives: true}, Answer{Blocked, Unproven, 0, ""}},
		{"not in the archives", Case{NotInArchives: true, Failure: failed(proof, 2)}, Answer{Blocked, NotInArchives, 0, ""}},

		{"failed in this run", Case{Failure: &Failure{Evidence: once, Attempts: 1}}, Answer{Blocked, FailedOnHost, 0, next}},
		{"failed in an earlier run", Case{Failure: failed(once, 1)}, Answer{Trial, FailedOnHost, 0, next}},
		{"the host's last try", Case{Failure: failed(once, verdict.MaxTries)}, Answer{Trial, FailedOnHost, 0, next}},
		{"after the host's last try", Case{Failure: failed(once, verdict.MaxTries+1)}, Answer{Blocked, FailedOnHost, 0, operator}},
		{"at fault on the host", Case{Failure: failed(proof, 2), WorksElsewhere: true}, Answer{Blocked, FailedOnHost, 0, ""}},
		{"the fleet's trial avoids that host", Case{Blocks: []Block{suspect}, Failure: failed(proof, 2), FleetRetries: true}, Answer{Blocked, FailedOnHost, 0, ""}},
		{"a trial for the fleet and the host", Case{Blocks: []Block{suspect}, Failure: failed(once, 1)}, Answer{Trial, ByBlock, 0, next}},
		{"the host's own block", Case{Failure: &Failure{Evidence: once, Attempts: 1, Manual: true, LaterRun: true}}, Answer{Blocked, FailedOnHost, 0, operator}},
		{"installs nowhere", Case{Failure: notInstalled}, Answer{Blocked, FailedOnHost, 0, ""}},
		{"installs elsewhere", Case{Failure: notInstalled, WorksElsewhere: true}, Answer{Trial, FailedOnHost, 0, ""}},

		{"an earlier release's suspect", Case{Failure: unjudged(reason.PackageSuspected, 1)}, Answer{Trial, FailedOnHost, 0, ""}},
		{"its culprit", Case{Failure: unjudged(reason.PackageUnhealthy, 1)}, Answer{Blocked, FailedOnHost, 0, ""}},
		{"its culprit works elsewhere", Case{Failure: unjudged(reason.PackageUnhealthy, 1), WorksElsewhere: true}, Answer{Trial, FailedOnHost, 0, ""}},
		{"the fleet retries its culprit", Case{Failure: unjudged(reason.PackageUnhealthy, 1), FleetRetries: true}, Answer{Trial, FailedOnHost, 0, ""}},
		{"its culprit has failed twice", Case{Failure: unjudged(reason.PackageUnhealthy, 2), WorksElsewhere: true}, Answer{Blocked, FailedOnHost, 0, ""}},
	} {
		if got := Decide(tt.c); got != tt.want {
			t.Errorf("%s: got %+v, want %+v", tt.name, got, tt.want)
		}
	}
}
